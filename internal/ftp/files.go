package ftp

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/jlaffaye/ftp"
)

type fileInfo struct{ entry *ftp.Entry }

func (i fileInfo) Name() string       { return i.entry.Name }
func (i fileInfo) Size() int64        { return int64(i.entry.Size) }
func (i fileInfo) ModTime() time.Time { return i.entry.Time }
func (i fileInfo) IsDir() bool        { return i.entry.Type == ftp.EntryTypeFolder }
func (i fileInfo) Sys() any           { return nil }
func (i fileInfo) Mode() fs.FileMode {
	if i.IsDir() {
		return fs.ModeDir
	}
	if i.entry.Type == ftp.EntryTypeLink {
		return fs.ModeSymlink
	}
	return 0
}

func (s *Server) stat(name string) (fs.FileInfo, error) {
	size, err := s.conn.FileSize(name)
	entry := &ftp.Entry{Name: path.Base(name), Size: uint64(size)}
	if err == nil && s.conn.IsGetTimeSupported() {
		entry.Time, err = s.conn.GetTime(name)
	}
	if status(err) == ftp.StatusFileUnavailable {
		entry.Type, err = ftp.EntryTypeFolder, s.conn.ChangeDir(name)
	}
	if status(err) == ftp.StatusFileUnavailable {
		return nil, fmt.Errorf("%w (%v)", fs.ErrNotExist, err)
	}
	return fileInfo{entry}, err
}

// explain turns a refusal into fs.ErrNotExist if the file is missing. FTP has one code for that and for denied access.
func (s *Server) explain(name string, err error) error {
	if status(err) == ftp.StatusFileUnavailable {
		if _, missing := s.stat(name); missing != nil {
			return missing
		}
	}
	return err
}

// Stat describes a file or a folder.
func (s *Server) Stat(name string) (info fs.FileInfo, err error) {
	err = s.do("stat", name, func(name string) (err error) {
		info, err = s.stat(name)
		return err
	})
	return info, err
}

// Rename renames a file. Whether it replaces another depends on the server.
func (s *Server) Rename(from, to string) error {
	return s.do("rename", from, func(from string) error { return s.explain(from, s.conn.Rename(from, s.absolute(to))) })
}

// Remove deletes a file.
func (s *Server) Remove(name string) error {
	return s.do("remove", name, func(name string) error { return s.explain(name, s.conn.Delete(name)) })
}

// MkdirAll creates a folder and its parents.
func (s *Server) MkdirAll(name string) error { return s.do("create the folder", name, s.mkdirAll) }

func (s *Server) mkdirAll(name string) error {
	err := s.conn.ChangeDir(name)
	if status(err) != ftp.StatusFileUnavailable || name == path.Dir(name) {
		return err
	}
	if err := s.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	err = s.conn.MakeDir(name)
	if status(err) != 0 && s.conn.ChangeDir(name) == nil { // another client was faster
		return nil
	}
	return err
}

// Download replaces the content of a local file. It does not move that file's offset.
func (s *Server) Download(name string, to *os.File) error {
	return s.do("download", name, func(name string) error {
		in, err := s.conn.Retr(name)
		if err != nil {
			return s.explain(name, err)
		}
		n, err := io.Copy(io.NewOffsetWriter(to, 0), in)
		return errors.Join(err, in.Close(), to.Truncate(n))
	})
}

// Upload writes a file and verifies its size, because a server cannot tell a broken transfer from a complete one.
func (s *Server) Upload(name string, from io.ReaderAt, size int64) error {
	return s.do("upload", name, func(name string) error {
		if err := s.conn.Stor(name, io.NewSectionReader(from, 0, size)); err != nil {
			return err
		}
		stored, err := s.conn.FileSize(name)
		if err == nil && stored != size {
			return fmt.Errorf("the server has %d of %d bytes: %w", stored, size, io.ErrUnexpectedEOF)
		}
		return err
	})
}
