// Package disk finds out whether a node can write to its disks, and how much room they have.
//
// A Watcher creates, writes and syncs a small file on each disk at an interval. A node is sick when that fails twice in
// a row or hangs, or when a real write has failed. verdict.go says when it is healthy again.
//
// Concurrency: a Watcher may be used from any goroutine, and only Close waits for a disk. Durability: none.
package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

const (
	probeInterval = 2 * time.Second
	probeBytes    = 16 << 10
)

// A Report is the state of one node's disks. Its JSON travels by gossip, so it must stay readable for other releases.
type Report struct {
	Sick  string  `json:"sick,omitempty"` // why the node cannot write; "": it can
	Disks []Space `json:"disks,omitempty"`
}

// Space is the room on one file system, in bytes.
type Space struct {
	Folder string `json:"folder"` // the first of the node's folders on it
	Free   uint64 `json:"free"`
	Size   uint64 `json:"size"`
}

// A Watcher probes the disks of one node.
type Watcher struct {
	clock clock.Clock
	log   *slog.Logger
	probe func() ([]Space, error)
	stop  context.CancelFunc
	ended chan struct{} // closed after the last probe

	mu      sync.Mutex // guards the fields below
	verdict verdict
	disks   []Space
	probing bool
	began   time.Duration // of the probe in progress, in monotonic time
}

// Watch starts to probe the file systems of dir, of those of its subfolders that are named and exist, and of the folder
// for temporary files.
func Watch(log *slog.Logger, dir string, subfolders ...string) *Watcher {
	folders := []string{dir}
	for _, name := range subfolders {
		folders = append(folders, filepath.Join(dir, name))
	}
	// Many jobs need no temporary files, so a node that has been given no folder for them is not sick.
	const writable = 2 // W_OK
	if syscall.Access(os.TempDir(), writable) == nil {
		folders = append(folders, os.TempDir())
	}
	return start(clock.Wall(), log, func() ([]Space, error) {
		_ = os.Mkdir(dir, 0o755) // if it was removed, the next job would create it again, but a sick node gets none
		return probeAll(folders)
	})
}

func start(c clock.Clock, log *slog.Logger, probe func() ([]Space, error)) *Watcher {
	ctx, stop := context.WithCancel(context.Background())
	w := &Watcher{clock: c, log: log, probe: probe, stop: stop, ended: make(chan struct{})}
	go func() {
		defer close(w.ended)
		for w.check(); clock.Sleep(ctx, c, probeInterval-time.Second+clock.InStep(c, time.Second)) == nil; {
			w.check()
		}
	}()
	return w
}

// Close ends the probes. It waits only briefly for one in progress, which may never return.
func (w *Watcher) Close() {
	w.stop()
	select {
	case <-w.ended:
	case <-clock.After(w.clock, time.Second):
	}
}

func (w *Watcher) check() {
	w.update(func(now time.Duration) { w.probing, w.began = true, now })
	disks, err := w.probe()
	w.update(func(now time.Duration) {
		w.probing, w.disks = false, disks
		w.verdict.onProbe(now, disks, err)
	})
}

// Failed records that a real write below a folder has failed. The probe alone would miss that whenever the writer
// removes its partial file, and leaves just enough room for a small one.
func (w *Watcher) Failed(folder string, err error) {
	w.update(func(now time.Duration) { w.verdict.fail(now, describe(folder, err).Error()) })
}

// Report returns the current state. A nil Watcher reports nothing.
func (w *Watcher) Report() (r Report) {
	if w == nil {
		return r
	}
	w.update(func(now time.Duration) {
		// A probe that hangs cannot say so itself.
		if w.probing && now-w.began > hangsAfter {
			w.verdict.fail(now, fmt.Sprintf("a disk hangs: a write has not returned for more than %v", hangsAfter))
		}
		r = Report{w.verdict.sick, w.disks}
	})
	return r
}

// update calls change under the lock, and logs if the node has become sick or healthy.
func (w *Watcher) update(change func(now time.Duration)) {
	w.mu.Lock()
	before := w.verdict.sick
	change(w.clock.Monotonic())
	after := w.verdict.sick
	w.mu.Unlock()
	// The log may be on the disk that hangs, so nobody waits for it.
	if before == "" && after != "" {
		go w.log.Error("this node is sick, and leaves its work to others until it can write again", "cause", after)
	} else if before != "" && after == "" {
		go w.log.Info("this node can write to its disks again")
	}
}

// probeAll probes each file system of some folders once, and returns the first error. Only the first folder must exist.
func probeAll(folders []string) (disks []Space, failure error) {
	var seen []uint64
	for i, folder := range folders {
		var file syscall.Stat_t
		var mount syscall.Statfs_t
		err := cmp.Or(syscall.Stat(folder, &file), syscall.Statfs(folder, &mount))
		if i > 0 && errors.Is(err, fs.ErrNotExist) || err == nil && slices.Contains(seen, uint64(file.Dev)) {
			continue
		}
		if err == nil {
			seen = append(seen, uint64(file.Dev))
			disks = append(disks, Space{folder, mount.Bavail * uint64(mount.Bsize), mount.Blocks * uint64(mount.Bsize)})
			err = writeAndSync(folder)
		}
		if err != nil && failure == nil {
			failure = describe(folder, err)
		}
	}
	return disks, failure
}

// writeAndSync uses a new file, because overwriting an old one needs no free space.
func writeAndSync(folder string) error {
	f, err := os.CreateTemp(folder, ".weir-probe-*")
	if err != nil {
		return err
	}
	_ = os.Remove(f.Name()) // at once, so that a crash leaves nothing behind; somebody else may have been faster
	_, err = f.Write(make([]byte, probeBytes))
	return cmp.Or(err, f.Sync(), f.Close())
}

// describe leaves out the random name of the probe's file, so that one fault keeps one text.
func describe(folder string, err error) error {
	pathErr, ok := errors.AsType[*fs.PathError](err)
	if ok {
		err = pathErr.Err
	}
	return fmt.Errorf("cannot write to the disk of %s: %w", folder, err)
}
