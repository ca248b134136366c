package job

import "github.com/weirstream/weir/checkpoint"

// A marker is a small object next to a manifest. It says that the epoch is complete, or also that its output is
// committed. It is for readers without this Raft log, such as a restore by path in another cluster.
//
// Invariant: a marker is written only after the Raft log has the same fact. A restore by path falls back to the journal
// if the marker is missing, so a failed write is logged and not retried.

// writeMarker writes one marker. then may be nil, and is also called after a failure.
func writeMarker(e *env, ref checkpoint.Ref, finished bool, then func()) {
	e.call(func(id int) Effect { return Mark{id, ref, finished} }, func(a Done) {
		if a.Err != nil {
			e.log(Warn, "a marker is missing beside a manifest: the epoch can be restored here, but not by its path "+
				"in other clusters", "epoch", ref.Epoch, "finished", finished, "err", a.Err)
		}
		if then != nil {
			then()
		}
	})
}

// markLastCheckpoint writes the markers of the periodic checkpoint that an ended job leaves behind, which may have
// none yet. It can then be restored from a copy of the pipeline's folder alone.
func markLastCheckpoint(e *env, then func()) {
	last := e.pipe.Latest()
	switch {
	case last == nil || last.Kind != checkpoint.Periodic:
		then()
	case last.Finished:
		writeMarker(e, last.Ref, false, nil)
		writeMarker(e, last.Ref, true, then)
	default:
		writeMarker(e, last.Ref, false, then)
	}
}
