package driver

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// fetched returns a path on this machine to what in has, which is valid until free is called. It takes over in.
func fetched(in io.ReadCloser, from string) (name string, free func(), err error) {
	f, here := in.(*os.File)
	if !here {
		defer in.Close()
		f, err = tempFile()
		if err != nil {
			return "", nil, err
		}
		if _, err := io.Copy(f, in); err != nil {
			return "", nil, fmt.Errorf("%s: %w", from, errors.Join(err, f.Close()))
		}
	}
	return fmt.Sprintf("/proc/self/fd/%d", f.Fd()), func() { f.Close() }, nil
}
