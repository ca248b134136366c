package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

var errErasureCoded = errors.New("erasure coding is not supported: use a folder with replication (hdfs ec -setPolicy -replicate)")

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string) (io.ReadCloser, objstore.Info, error) {
	return s.open(ctx, key, 0, -1)
}

// GetRange implements objstore.Store.
func (s *Store) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, _, err := s.open(ctx, key, offset, length)
	return r, err
}

func (s *Store) open(ctx context.Context, key string, offset, length int64) (r io.ReadCloser, info objstore.Info, err error) {
	if err := check(ctx, key); err != nil {
		return nil, info, err
	}
	err = s.do(ctx, "get", key, func(c *connection) error {
		f, err := c.openVersion(s.path(key))
		if err != nil {
			return err
		}
		info = infoOf(key, f.Stat())
		if offset < 0 || offset > 0 && offset >= info.Size && length != 0 {
			return fmt.Errorf("offset %d of %d bytes: %w", offset, info.Size, objstore.ErrRange)
		}
		start, err := f.Seek(min(offset, info.Size), io.SeekStart)
		if err != nil {
			return err
		}
		left := info.Size - start
		if length >= 0 {
			left = min(left, length)
		}
		c.users.Add(1)
		r = &reader{ctx: ctx, file: f, left: left, release: sync.OnceFunc(c.release)}
		return nil
	})
	return r, info, err
}

// openVersion returns a file whose size and blocks belong together. The library asks for them separately, by name.
func (c *connection) openVersion(name string) (*hdfs.FileReader, error) {
	f, err := c.Open(name)
	switch {
	case err != nil:
		return nil, c.lookupError(name, err)
	case f.Stat().IsDir():
		return nil, objstore.ErrNotFound
	case statusOf(f.Stat()).GetEcPolicy() != nil:
		return nil, errErasureCoded
	}
	if _, err := f.Read(nil); err != nil && !errors.Is(err, io.EOF) { // fetches the blocks
		return nil, c.classify(err)
	}
	now, err := c.statFile(name)
	if err == nil && statusOf(now).GetFileId() != statusOf(f.Stat()).GetFileId() {
		err = fmt.Errorf("it was replaced while it was opened: %w", objstore.ErrRetry)
	}
	return f, err
}

type reader struct {
	ctx     context.Context
	file    *hdfs.FileReader
	left    int64
	release func()
}

func (r *reader) Read(p []byte) (n int, err error) {
	switch {
	case r.ctx.Err() != nil:
		return 0, context.Cause(r.ctx)
	case r.left == 0:
		return 0, io.EOF
	}
	if err = r.file.SetDeadline(clock.Wall().Now().Add(ioTimeout)); err == nil {
		n, err = r.file.Read(p[:min(int64(len(p)), r.left)])
	}
	r.left -= int64(n)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return n, fmt.Errorf("objstore/hdfs: read %s: %w: %w", r.file.Name(), objstore.ErrRetry, err)
	}
	return n, nil
}

func (r *reader) Close() error {
	defer r.release()
	return r.file.Close()
}
