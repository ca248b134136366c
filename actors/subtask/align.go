package subtask

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
)

// This file aligns the checkpoint barriers of a subtask's input channels, as Flink does for aligned checkpoints. A
// channel that has delivered a barrier is blocked until all other channels have delivered it too. The snapshot that
// follows thus contains every row before the barrier, and none after it. An epoch is the id of a checkpoint.
//
// Invariants:
//   - A channel is blocked from its barrier until every live channel has delivered that barrier, the epoch is
//     aborted, or a newer epoch supersedes it.
//   - An epoch is reported as done at most once, and epochs only grow.
//   - A channel that has ended counts as aligned, so no checkpoint waits for it.

// An Aligner decides which input channels may be read while a barrier is being aligned. It holds no rows and does no
// I/O.
type Aligner struct {
	epoch    dataflow.Epoch // newest epoch seen; 0 before the first
	aligning bool           // epoch has arrived on some channels, but not on all
	arrived  []bool         // by channel: it has delivered epoch; valid while aligning
	ended    []bool         // by channel: its input has ended
	waiting  int            // live channels that have not delivered epoch; valid while aligning
	live     int            // channels not yet at end of input
}

// NewAligner returns the aligner of n channels.
func NewAligner(n int) *Aligner {
	return &Aligner{arrived: make([]bool, n), ended: make([]bool, n), live: n}
}

// Epoch returns the newest epoch seen, and whether it still waits for some channel.
func (a *Aligner) Epoch() (e dataflow.Epoch, aligning bool) { return a.epoch, a.aligning }

// Missing returns a channel that has yet to deliver the barrier that is being aligned, or -1.
func (a *Aligner) Missing() int {
	if !a.aligning {
		return -1
	}
	for ch := range a.arrived {
		if !a.arrived[ch] && !a.ended[ch] {
			return ch
		}
	}
	return -1
}

// Live returns the number of channels that have not ended.
func (a *Aligner) Live() int { return a.live }

// Blocked reports whether channel ch must not be read.
func (a *Aligner) Blocked(ch int) bool {
	// Tests switch alignment off to prove that they notice the wrong results.
	return a.aligning && a.arrived[ch] && !failpoint.Off(failpoint.Alignment)
}

// Barrier records that the barrier of epoch e has arrived on channel ch. done reports that it has now arrived on all
// live channels. superseded is an older epoch whose alignment e has cut short, or 0. A late barrier of an epoch that
// is done, aborted or superseded is ignored.
func (a *Aligner) Barrier(ch int, e dataflow.Epoch) (done bool, superseded dataflow.Epoch) {
	if e < a.epoch || e == a.epoch && !a.aligning {
		return false, 0
	}
	if e > a.epoch {
		if a.aligning {
			superseded = a.epoch
		}
		a.epoch, a.aligning, a.waiting = e, true, a.live
		clear(a.arrived)
	}
	if !a.arrived[ch] && !a.ended[ch] {
		a.arrived[ch] = true
		a.waiting--
	}
	return a.finishIfAligned(), superseded
}

// End records that channel ch has ended. done reports that this completes the current alignment.
func (a *Aligner) End(ch int) (done bool) {
	if a.ended[ch] {
		return false
	}
	a.ended[ch] = true
	a.live--
	if a.aligning && !a.arrived[ch] {
		a.waiting--
	}
	return a.finishIfAligned()
}

// Abort cancels epoch e, even before its first barrier. Blocked channels are released, and later barriers of e are
// ignored.
func (a *Aligner) Abort(e dataflow.Epoch) {
	if e >= a.epoch {
		a.epoch, a.aligning = e, false
	}
}

// finishIfAligned ends the alignment if no channel is missing, and reports whether it did.
func (a *Aligner) finishIfAligned() bool {
	if a.aligning && a.waiting == 0 {
		a.aligning = false
		return true
	}
	return false
}
