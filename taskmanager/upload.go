package taskmanager

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/state"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// An uploader puts the files of one epoch at a time. It is owned by the attempt's
// goroutine; the upload itself runs beside it.
type uploader struct {
	a      *attempt
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{} // closed when the last upload is over
}

func newUploader(a *attempt) *uploader {
	u := &uploader{a: a, done: make(chan struct{})}
	u.ctx, u.cancel = context.WithCancel(a.ctx)
	close(u.done)
	return u
}

// start carries an upload out.
func (u *uploader) start(up *checkpoint.Upload) {
	done := make(chan struct{})
	u.done = done
	go func() {
		defer close(done)
		var err error
		if len(up.Paths) > 0 {
			if err = u.put(up.Key, up.Paths, up.Size); err != nil {
				err = fmt.Errorf("upload of %s: %w", up.Key, err)
			} else {
				failpoint.Hit(failpoint.PartUploaded, failpoint.Int("epoch", int64(up.Epoch)))
			}
		}
		u.a.inbox.Put(decide.Uploaded{Upload: up, Err: err})
	}()
}

// put writes the concatenation of files. The key is this attempt's and epoch's
// own, so writing it again is harmless.
func (u *uploader) put(key string, paths []string, size int64) error {
	o := u.a.m.opts
	return objstore.Backoff{Sleep: clock.Sleeper(o.Clock)}.Rewrite(u.ctx, func() error {
		r := &concatReader{paths: slices.Clone(paths), disk: o.FS}
		return errors.Join(o.Store.Put(u.ctx, key, r, size), r.close())
	})
}

func (u *uploader) close() {
	u.cancel()
	<-u.done
}

// concatReader reads files one after the other, opening each when its turn comes.
type concatReader struct {
	paths []string
	file  io.ReadCloser
	disk  state.FS
}

func (c *concatReader) Read(p []byte) (int, error) {
	for {
		if c.file == nil {
			if len(c.paths) == 0 {
				return 0, io.EOF
			}
			f, err := c.disk.Open(c.paths[0])
			if err != nil {
				return 0, err
			}
			c.file, c.paths = f, c.paths[1:]
		}
		n, err := c.file.Read(p)
		if err == io.EOF {
			err = c.file.Close()
			c.file = nil
			if err == nil && n == 0 {
				continue
			}
		}
		return n, err
	}
}

func (c *concatReader) close() error {
	if c.file == nil {
		return nil
	}
	return c.file.Close()
}
