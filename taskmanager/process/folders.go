package process

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// This file manages the local state folders of worker processes, for what Flink calls local recovery. Each worker gets
// a new folder, named JOB-ATTEMPT.N. The folder outlives the worker, and even a restart of the task manager, so that
// the job's next worker can hard-link state files from it instead of downloading them.
//
// A folder becomes obsolete when a newer worker of its job has restored its state, when the job will not run here
// again, or after folderRetention.
//
// Invariant: a folder is deleted only when it is obsolete and its worker has exited. The folders are only a cache, so
// deleting one never loses data.

// folderRetention is how long the files of an exited worker are kept for its job's next attempt. There may be none,
// because the job now runs elsewhere or ended while this node was away.
const folderRetention = time.Hour

// folders is the list of a node's worker folders. It is safe for concurrent use.
type folders struct {
	dir string
	log *slog.Logger

	mu  sync.Mutex
	all []*folder // guarded by mu; the oldest first
}

type folder struct {
	path     string
	job      dataflow.JobID
	live     bool        // its worker runs
	obsolete bool        // no attempt will link from it
	timer    *time.Timer // makes it obsolete; nil while live
}

// findFolders adopts the folders that an earlier task manager left in dir.
func findFolders(dir string, log *slog.Logger) (*folders, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f := &folders{dir: dir, log: log}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range entries {
		job := e.Name()[:max(0, strings.LastIndexByte(e.Name(), '-'))]
		d := &folder{path: filepath.Join(dir, e.Name()), job: dataflow.JobID(job)}
		f.all = append(f.all, d)
		f.expireLater(d)
	}
	return f, nil
}

// allocate returns the folder for a new worker, and the job's other folders, the newest first.
func (f *folders) allocate(job dataflow.JobID, name string) (path string, former []string) {
	path = filepath.Join(f.dir, name)
	f.mu.Lock()
	defer f.mu.Unlock()
	// An earlier process may have left a folder of the same name, whose timer must not delete the new one.
	f.all = slices.DeleteFunc(f.all, func(d *folder) bool { return d.path == path && d.stopTimer() })
	for _, d := range slices.Backward(f.all) {
		if d.job == job {
			former = append(former, d.path)
		}
	}
	f.all = append(f.all, &folder{path: path, job: job, live: true})
	return path, former
}

// markLinked records that the worker in path has restored its state, which makes the job's other folders obsolete.
func (f *folders) markLinked(job dataflow.JobID, path string) {
	f.update(func(d *folder) {
		if d.job == job && d.path != path {
			d.obsolete = true
		}
	})
}

// discardJob records that no attempt of the job follows on this node.
func (f *folders) discardJob(job dataflow.JobID) {
	f.update(func(d *folder) { d.obsolete = d.obsolete || d.job == job })
}

// release records that the worker in path has exited. If it was unused, its folder is deleted at once.
func (f *folders) release(path string, unused bool) {
	f.update(func(d *folder) {
		if d.path == path {
			d.live, d.obsolete = false, d.obsolete || unused
			f.expireLater(d)
		}
	})
}

// expireLater makes a folder obsolete after folderRetention. f.mu is held.
func (f *folders) expireLater(d *folder) {
	d.timer = time.AfterFunc(folderRetention, func() {
		f.update(func(o *folder) { o.obsolete = o.obsolete || o == d })
	})
}

// update applies a function to every folder, and then deletes those that are no longer needed.
func (f *folders) update(one func(*folder)) {
	var gone []*folder
	f.mu.Lock()
	f.all = slices.DeleteFunc(f.all, func(d *folder) bool {
		one(d)
		if d.live || !d.obsolete {
			return false
		}
		gone = append(gone, d)
		return d.stopTimer()
	})
	f.mu.Unlock()
	for _, d := range gone {
		if err := os.RemoveAll(d.path); err != nil {
			f.log.Warn("local state of a worker stays", "job", d.job, "error", err)
		}
	}
}

// stopTimer always returns true, for use in the predicates of slices.DeleteFunc.
func (d *folder) stopTimer() bool {
	if d.timer != nil {
		d.timer.Stop()
	}
	return true
}

// close stops the timers and leaves the folders to the next task manager. All workers have exited.
func (f *folders) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, d := range f.all {
		d.stopTimer()
	}
	f.all = nil
}

// SetAside renames dir, the state folder of the task manager inside this process, which would otherwise wipe it at its
// start. It returns the new name, from which files can still be linked. That folder is deleted after folderRetention,
// unless stop is called.
func SetAside(dir string) (former string, stop func() bool, err error) {
	former = dir + ".former"
	if err := os.RemoveAll(former); err != nil {
		return "", nil, err
	}
	if err := os.Rename(dir, former); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", nil, err
	}
	return former, time.AfterFunc(folderRetention, func() { os.RemoveAll(former) }).Stop, nil
}
