package subtask

import (
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// This file counts each operator's memory against the limit of its job (package jobmem), so that one job cannot
// exhaust a process that it shares with others. This is separate from the state budget (memory.go), which only evicts
// and spills.
//
// Cached state is spillable, and is only reported. Pinned memory cannot be freed on request: the state of very large
// keys, state that one call has loaded, and the output of one batch. It is reserved, where possible before it is
// used.
//
// Invariant: a reservation that is refused fails the subtask. The job's error policy cannot turn that failure into
// dead letters or dropped rows.

const (
	// surveyEvery is the number of turns between two searches for keys that have grown.
	surveyEvery = 32
	// loadedCopies is the memory of state that a call has loaded, as a multiple of its stored size: it is decoded,
	// and the call may copy it.
	loadedCopies = 3
)

// opMemory counts the memory of a runner against the limit of its job.
type opMemory struct {
	cache, keys, output *jobmem.Reservation

	turns     int
	uncounted int64 // spillable bytes that Runner.Memory leaves out
	largeKeys int64 // pinned bytes that it leaves out
	loaded    int64 // bytes that came from the store since the runner could last evict
}

func newOpMemory(o *jobmem.Operator) opMemory {
	return opMemory{
		cache: o.Spillable(),
		keys: o.Pinned(jobmem.Use{
			What: "state that it uses at once, such as the rows of one key",
			Cure: "Filter out the hot key, use a key with more values or keep rows for less time",
		}),
		output: o.Pinned(jobmem.Use{
			What: "the rows that it makes of one batch",
			Cure: "Join on a more selective key, expand shorter arrays or select fewer columns",
		}),
	}
}

// countMemory is called at the end of a turn, with the total of Runner.Memory.
func (o *op) countMemory(total int64) {
	mem := &o.memory
	mem.output.Release()
	if o.paused() { // nothing is evicted in the middle of a call
		mem.loaded = min(mem.loaded, total)
	} else {
		mem.loaded = 0
	}
	mem.turns++
	if mem.turns%surveyEvery == 0 && o.cfg.Memory.Limited() {
		o.survey()
	}
	mem.cache.Report(total + mem.uncounted)
	_ = o.pinKeys() // on an error, pin has already failed the subtask
}

// survey samples the state for memory that Runner.Memory misses, because that is an estimate from averages.
func (o *op) survey() {
	s, ok := o.cfg.Runner.(spi.Surveyor)
	if !ok {
		return
	}
	mem := &o.memory
	spillable, pinned := s.Survey(false)
	// Under pressure the large keys are measured exactly, because an inexact sample must not fail a job.
	if o.cfg.Memory.Pressure(spillable + pinned - mem.uncounted - mem.largeKeys) {
		spillable, pinned = s.Survey(true)
	}
	mem.uncounted, mem.largeKeys = spillable, pinned
}

// countLoad wraps the receiver of Host.Load, so that one call cannot load more state than fits.
func (o *op) countLoad(got func(i int, row []byte) error) func(i int, row []byte) error {
	if !o.cfg.Memory.Limited() {
		return got
	}
	return func(i int, row []byte) error {
		o.memory.loaded += int64(len(row))
		if err := o.pinKeys(); err != nil {
			return err
		}
		return got(i, row)
	}
}

// pinKeys reserves memory for the largest keys, or for the loaded state beyond the budget if that is more.
func (o *op) pinKeys() error {
	return o.pin(o.memory.keys, max(o.memory.largeKeys, loadedCopies*(o.memory.loaded-o.m.cfg.MemoryBudget)))
}

// pin resizes a reservation. If that is refused, pin fails the subtask itself, bypassing the operator's error policy.
func (o *op) pin(r *jobmem.Reservation, bytes int64) error {
	err := r.Resize(bytes)
	if err != nil {
		o.m.fail(-1, err) // the error already names the operator that uses the most
	}
	return err
}

// Reserve implements spi.Reserver.
func (h host) Reserve(bytes int64) bool { return h.o.pin(h.o.memory.output, bytes) == nil }

func (mem *opMemory) release() {
	mem.cache.Release()
	mem.keys.Release()
	mem.output.Release()
}
