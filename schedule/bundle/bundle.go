// Package bundle archives the folder of a DAG, and unpacks it for the DAG's tasks.
//
// A bundle is a tar archive of regular files in the order of their names, compressed with gzip. It records only names,
// contents and executable bits. Its hash is the SHA-256 of the uncompressed archive, so equal folders have equal
// hashes on any machine and with any compressor.
//
// Concurrency: a Bundle is immutable, and a Cache may be used from any goroutine.
//
// Durability: that of the object store. A Cache trusts nothing that an earlier process left on disk.
//
// # What a bundle leaves out
//
// These are left out, unless !PATTERN in .weirignore includes them:
//
//   - What .weirignore or .gitignore lists, also in parent folders of the git work tree.
//   - Hidden files, virtual environments, node_modules and Weir's data folders.
//   - PEM private keys, the secret of weir ca, and a folder secrets that is not a Python package.
//
// Never shipped are .git, __pycache__, the files of --secrets and --secret-file, empty folders, special files, and
// links that are broken or leave the folder.
package bundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// The limits of a bundle.
const (
	MaxBytes        = 128 << 20 // of its files together
	MaxFiles        = 20_000
	MaxArchiveBytes = 192 << 20 // with the headers, compressed or not
)

// Prefix is the folder of the object store that has bundles by their hash.
const Prefix = "schedules/bundles/"

// A Bundle is the archive of a folder.
type Bundle struct {
	Hash    string
	Archive []byte
}

// CheckHash refuses a text that does not have the form of a hash.
func CheckHash(hash string) error {
	if len(hash) != 2*sha256.Size || strings.Trim(hash, "0123456789abcdef") != "" {
		return fmt.Errorf("%q is not the hash of a DAG bundle: want 64 hexadecimal digits in lower case", hash)
	}
	return nil
}

// Pack archives the files of a listing.
func (l *Listing) Pack() (*Bundle, error) {
	var archive bytes.Buffer
	sum, compressed := sha256.New(), gzip.NewWriter(&archive)
	w := tar.NewWriter(io.MultiWriter(sum, compressed))
	for _, f := range l.Files {
		if err := addFile(w, l.Path(f.Name), f); err != nil {
			return nil, fmt.Errorf("%s cannot be added to the DAG's bundle: %w: try again, or list it in %s", l.Path(f.Name), err, IgnoreFile)
		}
	}
	if err := errors.Join(w.Close(), compressed.Close()); err != nil {
		return nil, err
	}
	return &Bundle{Hash: hex.EncodeToString(sum.Sum(nil)), Archive: archive.Bytes()}, nil
}

func addFile(w *tar.Writer, from string, f File) error {
	r, err := os.Open(from)
	if err != nil {
		return err
	}
	defer r.Close()
	h := &tar.Header{Typeflag: tar.TypeReg, Name: f.Name, Size: f.Size, Mode: 0o644, Format: tar.FormatPAX}
	if f.Executable {
		h.Mode = 0o755
	}
	if err := w.WriteHeader(h); err != nil {
		return err
	}
	_, err = io.CopyN(w, r, f.Size) // a log may have grown since it was listed
	if errors.Is(err, io.EOF) {
		return errors.New("it changed while it was read")
	}
	return err
}

// Verify returns an error unless an archive is a valid bundle with this hash.
func Verify(archive io.Reader, hash string) error {
	return read(archive, hash, func(*tar.Header, io.Reader) error { return nil })
}

// ReadFile returns one file of a bundle, or nil if it has none of that name.
func ReadFile(archive io.Reader, hash, name string) (text []byte, err error) {
	err = read(archive, hash, func(h *tar.Header, content io.Reader) (err error) {
		if h.Name == name {
			text, err = io.ReadAll(content)
		}
		return err
	})
	return text, err
}

// Unpack writes the files of a bundle to an empty folder. They are read-only, and readable by every user who can
// reach the folder. After an error, the caller must discard the folder.
func Unpack(archive io.Reader, hash, dir string) error {
	err := read(archive, hash, func(h *tar.Header, content io.Reader) error {
		to := filepath.Join(dir, filepath.FromSlash(h.Name))
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content)
		return errors.Join(err, f.Chmod(fs.FileMode(0o444|h.Mode&0o111)), f.Close())
	})
	if err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(at string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		return os.Chmod(at, 0o755) // whatever the umask is
	})
}

// read checks each entry of an archive before it calls f, and the hash at the end.
func read(archive io.Reader, hash string, f func(*tar.Header, io.Reader) error) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("DAG bundle %.12s: %w", hash, err)
		}
	}()
	plain, err := gzip.NewReader(archive)
	if err != nil {
		return err
	}
	sum := sha256.New()
	hashed := io.TeeReader(io.LimitReader(plain, MaxArchiveBytes), sum)
	entries, seen := tar.NewReader(hashed), contents{names: map[string]bool{}}
	for {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = seen.add(h)
		}
		if err == nil {
			err = f(h, entries)
		}
		if err != nil {
			return err
		}
	}
	if _, err := io.Copy(io.Discard, hashed); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != hash {
		return errors.New("its content does not match its hash")
	}
	return nil
}

// contents are the entries of an archive so far.
type contents struct {
	names map[string]bool
	last  string
	bytes int64
}

const maxNameBytes = 1024

func validName(name string) bool {
	return fs.ValidPath(name) && name != "." && len(name) <= maxNameBytes
}

func (c *contents) add(h *tar.Header) error {
	switch {
	case h.Typeflag != tar.TypeReg || !validName(h.Name):
		return fmt.Errorf("%.200q is not a regular file inside the folder", h.Name)
	case h.Name <= c.last:
		return fmt.Errorf("%q is repeated or out of order", h.Name)
	case h.Size > MaxBytes-c.bytes || len(c.names) == MaxFiles:
		return fmt.Errorf("it has more than %d MiB or %d files", MaxBytes>>20, MaxFiles)
	}
	for dir := path.Dir(h.Name); dir != "."; dir = path.Dir(dir) {
		if c.names[dir] {
			return fmt.Errorf("%q is both a file and a folder", dir)
		}
	}
	c.names[h.Name], c.last = true, h.Name
	c.bytes += h.Size
	return nil
}
