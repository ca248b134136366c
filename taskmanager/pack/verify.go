package pack

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
)

// checksum is what one looks like, if there is one. Files are named after them.
var checksumPattern = regexp.MustCompile(`^[0-9a-zA-Z]*$`)

// Verify returns why the pack at path is not that of the code with a checksum, nil if it is.
func Verify(path, sum string) error {
	m, err := Peek(path)
	if err != nil {
		return err
	}
	z, err := zip.OpenReader(path)
	if err != nil {
		return err
	}
	defer z.Close()
	code, err := z.Open(m.codeEntry())
	if err != nil {
		return err
	}
	h := sha256.New()
	_, err = io.Copy(h, code)
	if err = errors.Join(err, code.Close()); err != nil {
		return err
	}
	got := hex.EncodeToString(h.Sum(nil))
	if got != sum || m.Sum != sum {
		return fmt.Errorf("its code has checksum %.12s and its manifest says %.12s, want %.12s", got, m.Sum, sum)
	}
	return nil
}

// Verify is the function for a pack that is kept, and reads it again only when its file has changed.
func (l *Loader) Verify(path, sum string) error {
	now, err := os.Stat(path)
	if err != nil {
		return err
	}
	as := fmt.Sprint(sum, now.Size(), now.ModTime())
	was, _ := l.verified.Load(path)
	if was == as {
		return nil
	}
	if err = Verify(path, sum); err == nil {
		l.verified.Store(path, as)
	}
	return err
}
