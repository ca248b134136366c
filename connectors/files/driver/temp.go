package driver

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// tempFile returns a file that has no name in any folder, so a killed process leaves nothing behind.
func tempFile() (*os.File, error) {
	f, err := os.CreateTemp("", "weir-*")
	if err != nil {
		return nil, fmt.Errorf("%v: set TMPDIR to a writable folder", err) // not wrapped: no input file is missing
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// An upload is an output that Sync sends as a whole, so a failed transfer can be repeated.
type upload struct {
	*os.File
	send func(from io.ReaderAt, size int64) error
}

func newUpload(send func(from io.ReaderAt, size int64) error) (output, error) {
	f, err := tempFile()
	return upload{f, send}, err
}

func (u upload) Sync() error {
	info, err := u.Stat()
	if err != nil {
		return err
	}
	return u.send(u.File, info.Size())
}
