package hdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// errBodyUsed marks a failed put that only its caller can repeat.
var errBodyUsed = errors.New("the upload broke off")

// Put implements objstore.Store.
func (s *Store) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	return s.put(ctx, key, body, size, true)
}

// PutIfAbsent implements objstore.Store.
func (s *Store) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	return s.put(ctx, key, body, size, false)
}

func (s *Store) put(ctx context.Context, key string, body io.Reader, size int64, overwrite bool) error {
	if err := check(ctx, key); err != nil {
		return err
	}
	s.written.Store(true)
	source := newReplay(body)
	defer source.close()
	return s.do(ctx, "put", key, func(c *connection) error {
		dir := path.Dir(s.path(key))
		temp := path.Join(dir, tempPrefix+rand.Text())
		w, err := c.create(ctx, temp, &s.link.lost)
		if err != nil {
			return err
		}
		read, err := io.Copy(w, source)
		if err == nil && size >= 0 && read != size {
			err = fmt.Errorf("the body has %d bytes, and %d were announced", read, size)
		}
		if err == nil {
			err = w.complete()
		}
		if err == nil {
			err = c.rename(temp, s.path(key), overwrite)
		}
		if err == nil {
			return nil
		}
		if w.pipelineFailed {
			w.findLostNodes()
		}
		_ = w.file.Abandon() // closes the connection to the DataNode, if there is one
		if c.Remove(temp) == nil {
			s.prune(c, key)
		}
		if w.pipelineFailed {
			cause := source.rewind()
			if cause == nil {
				return err // do repeats the upload
			}
			err = fmt.Errorf("%w; the body cannot be read again: %s", err, cause.Error())
		}
		if objstore.Retryable(err) {
			return fmt.Errorf("%w: %w", errBodyUsed, err)
		}
		return err
	})
}

// inFolder makes the folder of name if it is absent, and calls f. A Delete may remove that folder in between.
func (c *connection) inFolder(name string, f func() error) error {
	dir := path.Dir(name)
	for range 10 {
		fi, err := c.Stat(dir)
		if err = c.classify(err); err == nil {
			if statusOf(fi).GetEcPolicy() != nil {
				return errErasureCoded
			}
			err = f()
		}
		if !errors.Is(err, objstore.ErrNotFound) {
			return err
		}
		if err := c.MkdirAll(dir, 0o777&^c.umask); err != nil {
			return c.classify(err)
		}
	}
	return fmt.Errorf("its folder keeps disappearing: %w", objstore.ErrRetry)
}

// A writer writes a new file, and syncs each block at its end.
type writer struct {
	ctx      context.Context
	c        *connection
	file     *hdfs.FileWriter
	name     string
	unsynced int64

	lost           *lostNodes
	pipelineFailed bool
}

func (c *connection) create(ctx context.Context, name string, lost *lostNodes) (*writer, error) {
	w := &writer{ctx: ctx, c: c, name: name, lost: lost}
	return w, c.inFolder(name, func() (err error) {
		w.file, err = c.CreateFile(name, c.replication, c.blockSize, 0o666&^c.umask)
		return c.classify(err)
	})
}

// timed limits one step. No deadline remains afterwards, because the body may pause for long.
func (w *writer) timed(step func() error) error {
	if w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	err := w.file.SetDeadline(clock.Wall().Now().Add(ioTimeout))
	if err == nil {
		err = step()
	}
	if err == nil {
		err = w.file.SetDeadline(time.Time{})
	}
	w.pipelineFailed = hdfs.IsErrWritePipelineFailed(err)
	return w.c.classify(err)
}

func (w *writer) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if w.unsynced == 0 {
			if err := w.avoidLostNodes(); err != nil {
				return written, err
			}
		}
		err = w.timed(func() error {
			n, err := w.file.Write(p[written:][:min(int64(len(p)-written), 1<<20, w.c.blockSize-w.unsynced)])
			written += n
			w.unsynced += int64(n)
			if err != nil || w.unsynced < w.c.blockSize {
				return err
			}
			w.unsynced = 0
			return w.file.Sync()
		})
	}
	return written, err
}

// complete closes the file. The NameNode refuses that until a DataNode has reported the last block.
func (w *writer) complete() error {
	return w.timed(func() error {
		if err := w.file.Sync(); err != nil {
			return err
		}
		return objstore.Backoff{Tries: 20, First: time.Millisecond}.While(w.ctx, hdfs.IsErrReplicating, w.file.Close)
	})
}

// Copy implements objstore.Store. HDFS cannot copy, so the bytes pass through this process.
func (s *Store) Copy(ctx context.Context, dst, src string) error {
	if err := check(ctx, dst); err != nil {
		return err
	}
	return objstore.CopyByReading(ctx, s, dst, src)
}

// Rename moves an object atomically. It fails with ErrNotFound if there is no src, and with ErrExists if there is a dst.
func (s *Store) Rename(ctx context.Context, dst, src string) error {
	if err := check(ctx, dst, src); err != nil {
		return err
	}
	return s.do(ctx, "rename", src, func(c *connection) error {
		if _, err := c.statFile(s.path(src)); err != nil {
			return err
		}
		err := c.inFolder(s.path(dst), func() error { return c.rename(s.path(src), s.path(dst), false) })
		if err == nil {
			s.prune(c, src)
		}
		return err
	})
}
