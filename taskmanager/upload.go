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

// This file uploads checkpoint files, which corresponds to the asynchronous phase of a Flink checkpoint. The new state
// files that all subtasks of an attempt in this process have written for one epoch (checkpoint id) are concatenated
// into one object. A checkpoint thus costs at most one new data object per process, however many files it has.
//
// Invariants:
//   - One upload runs at a time, which the attempt's state machine ensures.
//   - Every upload ends with one Uploaded event, and only after that are the subtasks' parts acknowledged.
//   - An object's key is unique to its epoch, attempt and node, so a retry can safely overwrite it.

// An uploader is owned by the attempt's goroutine. Each upload runs on a goroutine of its own.
type uploader struct {
	a      *attempt
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{} // closed when the latest upload has ended
}

func newUploader(a *attempt) *uploader {
	u := &uploader{a: a, done: make(chan struct{})}
	u.ctx, u.cancel = context.WithCancel(a.ctx)
	close(u.done)
	return u
}

// start runs an upload in the background.
func (u *uploader) start(up *checkpoint.Upload) {
	done := make(chan struct{})
	u.done = done
	go func() {
		defer close(done)
		var err error
		if len(up.Paths) > 0 { // an epoch without new files needs no object
			if err = u.put(up.Key, up.Paths, up.Size); err != nil {
				err = fmt.Errorf("upload of %s: %w", up.Key, err)
			} else {
				failpoint.Hit(failpoint.PartUploaded, failpoint.Int("epoch", int64(up.Epoch)))
			}
		}
		u.a.inbox.Put(decide.Uploaded{Upload: up, Err: err})
	}()
}

// put writes the concatenation of files to key, and retries transient errors.
func (u *uploader) put(key string, paths []string, size int64) error {
	o := u.a.m.opts
	return objstore.Backoff{Sleep: clock.Sleeper(o.Clock)}.Rewrite(u.ctx, func() error {
		r := &concatReader{paths: slices.Clone(paths), disk: o.FS}
		return errors.Join(o.Store.Put(u.ctx, key, r, size), r.close())
	})
}

// close cancels a running upload and waits for it.
func (u *uploader) close() {
	u.cancel()
	<-u.done
}

// concatReader reads files one after the other, with only one open at a time.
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
