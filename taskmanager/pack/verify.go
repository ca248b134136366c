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

// This file checks the integrity of a pack, the zip file with a job's code. Packs are identified by the SHA-256 of
// their code. A pack is accepted only if both its actual code and its manifest have the expected checksum, which
// detects damaged or swapped files. sign.go checks who made a pack.

// checksumPattern matches what is safe as a checksum, including none. Files are named after checksums.
var checksumPattern = regexp.MustCompile(`^[0-9a-zA-Z]*$`)

// Verify returns an error unless the pack at path holds the code with the checksum sum.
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

// Verify is like the function Verify, but skips a pack that it has accepted before if the file's size and modification
// time are unchanged.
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
