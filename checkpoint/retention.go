package checkpoint

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file has the rules for deleting old checkpoints (epochs). They do no I/O. Keep chooses the checkpoints to
// retain, and Sweep then finds the objects that none of them needs.
//
// Checkpoints are incremental, so a retained manifest may list files in the folders of much older epochs. Flink counts
// references to such files in its SharedStateRegistry. Weir uses mark and sweep, which needs no state besides the
// manifests.
//
// Invariants:
//   - Keep never drops a savepoint, or a checkpoint whose sink output is not yet committed.
//   - Sweep never returns an object that a retained manifest lists, or one whose owner is unknown.

// Keep splits complete epochs into those to keep and those to drop. It keeps every savepoint, every epoch that is not
// finished, and the newest retain (at least one) of the others. refs must be in epoch order, and so are the results.
//
// The epoch from which the running attempt was restored needs no protection once newer ones are complete, because their
// parts list every file that a state store still reads.
func Keep(refs []Ref, retain int, finished func(dataflow.Epoch) bool) (keep, drop []Ref) {
	retain = max(retain, 1)
	newest := 0
	for _, r := range slices.Backward(refs) {
		switch {
		case r.Kind == Savepoint || !finished(r.Epoch):
			keep = append(keep, r)
		case newest < retain:
			keep = append(keep, r)
			newest++
		default:
			drop = append(drop, r)
		}
	}
	slices.Reverse(keep)
	slices.Reverse(drop)
	return keep, drop
}

// Sweep returns those of the listed keys that may be deleted: they are in the folder of a dead epoch, and no kept
// manifest needs them. dead must return true only for epochs that this cluster has recorded and to which nobody writes
// any more. Keys outside the pipeline's epochs are never returned.
func Sweep(p dataflow.Pipeline, listed []string, kept []*Manifest, dead func(dataflow.Epoch) bool) []string {
	referenced := map[string]bool{}
	for _, m := range kept {
		maps.Copy(referenced, m.Objects())
		referenced[ManifestKey(p, m.Epoch)] = true
		referenced[MarkerKey(p, m.Epoch)] = true
		referenced[FinishedKey(p, m.Epoch)] = true
	}
	var out []string
	for _, key := range listed {
		if e, ok := EpochOf(p, key); ok && !referenced[key] && dead(e) {
			out = append(out, key)
		}
	}
	return out
}
