package checkpoint

import (
	"maps"

	"github.com/weirstream/weir/dataflow"
)

// This file batches the checkpoint uploads of one worker process. When all its subtasks have delivered their part
// (snapshot) of an epoch, the new state files of all parts are concatenated into one object. A checkpoint thus costs
// one write to the object store per process, not one per file. Flink's counterpart is checkpoint file merging.
//
//	part of subtask 0: a.sst (uploaded earlier), b.sst
//	part of subtask 1: c.sst                            => object [b.sst|c.sst], and each file gets its object and offset
//
// Invariants:
//   - A part is acknowledged only when all its files are in the object store.
//   - At most one upload is under way.
//   - A file that was uploaded for an aborted epoch is not uploaded again. Its location is remembered until an epoch
//     completes that does not list it.

// A Gatherer collects the parts of one process and decides which of their files to upload. It does no I/O: the caller
// performs each Upload and reports its outcome to Done.
//
// A Gatherer is not safe for concurrent use. An attempt owns it.
type Gatherer struct {
	subtasks  int // the number of parts in an epoch
	objectKey func(dataflow.Epoch) string

	newest    dataflow.Epoch // the highest epoch that was begun or aborted
	epoch     dataflow.Epoch // the epoch that is being gathered or uploaded; 0 if none
	parts     []dataflow.Part
	uploading bool             // an Upload was returned, and Done has not been called for it
	uploaded  map[string]Place // by local path

	// The epoch that was acknowledged last, and the local paths that its parts list.
	ackedEpoch dataflow.Epoch
	ackedFiles map[string]bool
}

// A Place is the location of a local file's bytes in the object store.
type Place struct {
	Object string
	Offset int64
}

// An Upload is the work of one epoch: the files of Paths are concatenated into the object Key.
type Upload struct {
	Epoch dataflow.Epoch
	Key   string
	Paths []string        // local files; if there are none, no object is written
	Size  int64           // their total size in bytes
	Parts []dataflow.Part // their files already have the locations that they will have after the upload

	offsets []int64 // of each of Paths in the object
}

// Each calls f with the location of every file of the upload.
func (u *Upload) Each(f func(local string, p Place)) {
	for i, path := range u.Paths {
		f(path, Place{u.Key, u.offsets[i]})
	}
}

// NewGatherer returns a Gatherer for a number of subtasks. key returns the key of an epoch's object.
func NewGatherer(subtasks int, key func(dataflow.Epoch) string) *Gatherer {
	return &Gatherer{subtasks: subtasks, objectKey: key, uploaded: map[string]Place{}}
}

// Expect changes the number of subtasks that contribute to the epochs that have not begun yet.
func (g *Gatherer) Expect(subtasks int) { g.subtasks = subtasks }

// Begin starts to gather the parts of e. complete is the newest complete epoch, whose notification may have been lost.
// A duplicate or late call keeps the parts that are already here, because they will not be delivered again.
func (g *Gatherer) Begin(e, complete dataflow.Epoch) {
	g.Complete(complete)
	g.begin(e)
}

func (g *Gatherer) begin(e dataflow.Epoch) {
	if e > g.newest {
		g.newest, g.epoch, g.parts = e, e, nil
	}
}

// Abort drops the parts of e, including those that arrive later.
func (g *Gatherer) Abort(e dataflow.Epoch) {
	g.newest = max(g.newest, e)
	if g.epoch == e {
		g.epoch, g.parts = 0, nil
	}
}

// Complete forgets the locations of the files that a complete epoch does not list, because garbage collection may now
// delete their objects. If a later part lists such a file, it is uploaded again.
func (g *Gatherer) Complete(e dataflow.Epoch) {
	if e != 0 && e == g.ackedEpoch {
		maps.DeleteFunc(g.uploaded, func(path string, _ Place) bool { return !g.ackedFiles[path] })
	}
}

// Add takes a subtask's part of e, and returns the upload that is due now, or nil. A part of an aborted epoch is
// dropped: the subtask's next part lists its files again.
func (g *Gatherer) Add(e dataflow.Epoch, part dataflow.Part) *Upload {
	// A part may arrive before Begin. If the sources of this process have ended, barriers from other processes start
	// the epoch.
	g.begin(e)
	if e != g.epoch {
		return nil
	}
	g.parts = append(g.parts, part)
	return g.nextUpload()
}

// nextUpload returns the upload of the current epoch if all its parts are here and no other upload is under way. It
// fills in the object and offset of each file.
func (g *Gatherer) nextUpload() *Upload {
	if g.uploading || g.epoch == 0 || len(g.parts) < g.subtasks {
		return nil
	}
	g.uploading = true
	u := &Upload{Epoch: g.epoch, Key: g.objectKey(g.epoch), Parts: g.parts}
	fresh := map[string]Place{} // the files of this upload, so that one that several parts list is written once
	for i := range u.Parts {
		for j := range u.Parts[i].Files {
			f := &u.Parts[i].Files[j]
			if f.Object != "" {
				continue // the part already knows where this file is stored
			}
			p, ok := g.uploaded[f.Local]
			if !ok {
				if p, ok = fresh[f.Local]; !ok {
					p = Place{u.Key, u.Size}
					fresh[f.Local] = p
					u.Paths, u.offsets = append(u.Paths, f.Local), append(u.offsets, u.Size)
					u.Size += f.Length
				}
				u.Parts[i].NewBytes += f.Length
			}
			f.Object, f.Offset = p.Object, p.Offset
		}
	}
	return u
}

// Done reports the outcome of an upload. If current is true, its epoch is still in progress, and the caller
// acknowledges its parts, or declines the epoch if the upload failed. next is the upload that is due now, or nil.
func (g *Gatherer) Done(u *Upload, failed bool) (current bool, next *Upload) {
	g.uploading = false
	if !failed { // even if the epoch was aborted meanwhile, later epochs can use these files
		u.Each(func(local string, p Place) { g.uploaded[local] = p })
	}
	if u.Epoch != g.epoch {
		return false, g.nextUpload() // a newer epoch may have been waiting for this upload to end
	}
	if !failed {
		g.ackedEpoch, g.ackedFiles = u.Epoch, map[string]bool{}
		for i := range u.Parts {
			for _, f := range u.Parts[i].Files {
				g.ackedFiles[f.Local] = true
			}
		}
	}
	g.epoch, g.parts = 0, nil
	return true, nil
}
