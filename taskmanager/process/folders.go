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

// folderRetention is how long the files of a worker that is gone wait for another attempt of its
// job. None may come: the job runs elsewhere now, or ended while this node was away.
const folderRetention = time.Hour

// folders are those of the workers of a node, with the files of their jobs' state. They
// outlive a worker, and the process that started it: the next attempt of the job here links
// what it can use of them, and reads only the rest from the checkpoint store.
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
	timer    *time.Timer // makes it spent; nil while live
}

// findFolders returns folders with those that are in dir.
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

// allocate returns the folder for a worker of a job, and those that it may link from, the
// newest first.
func (f *folders) allocate(job dataflow.JobID, name string) (path string, former []string) {
	path = filepath.Join(f.dir, name)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = slices.DeleteFunc(f.all, func(d *folder) bool { return d.path == path && d.stopTimer() }) // of a cluster that is gone
	for _, d := range slices.Backward(f.all) {
		if d.job == job {
			former = append(former, d.path)
		}
	}
	f.all = append(f.all, &folder{path: path, job: job, live: true})
	return path, former
}

// markLinked says that the worker in path has what it needs of the others of its job.
func (f *folders) markLinked(job dataflow.JobID, path string) {
	f.update(func(d *folder) {
		if d.job == job && d.path != path {
			d.obsolete = true
		}
	})
}

// discardJob says that no attempt of the job follows here.
func (f *folders) discardJob(job dataflow.JobID) {
	f.update(func(d *folder) { d.obsolete = d.obsolete || d.job == job })
}

// release says that the worker in path is gone. One that was unused leaves nothing.
func (f *folders) release(path string, unused bool) {
	f.update(func(d *folder) {
		if d.path == path {
			d.live, d.obsolete = false, d.obsolete || unused
			f.expireLater(d)
		}
	})
}

// expireLater keeps a folder for a while. f.mu is held.
func (f *folders) expireLater(d *folder) {
	d.timer = time.AfterFunc(folderRetention, func() { f.update(func(o *folder) { o.obsolete = o.obsolete || o == d }) })
}

// update changes folders, and removes those that are of no more use.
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

func (d *folder) stopTimer() bool {
	if d.timer != nil {
		d.timer.Stop()
	}
	return true
}

// close leaves what is there to the next process. All workers are gone.
func (f *folders) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, d := range f.all {
		d.stopTimer()
	}
	f.all = nil
}

// SetAside makes room in dir, the folder of a task manager in this process, and returns where
// the files are that one before it left there. They go after a while, unless stop is called.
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
