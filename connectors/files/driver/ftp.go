package driver

import (
	"errors"
	"io"

	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/ftp"
)

// ftpServer transfers whole files through temporary ones, because FTP has one transfer at a time and no random access.
type ftpServer struct{ *ftp.Server }

func (s ftpServer) Open(name string) (textfile.File, error) {
	f, err := tempFile()
	if err != nil {
		return nil, err
	}
	if err := s.Download(name, f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (s ftpServer) Create(name string) (output, error) {
	return newUpload(func(from io.ReaderAt, size int64) error { return s.Upload(name, from, size) })
}
