package taskmanager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// This file carries out region failover, as in Flink's RestartPipelinedRegionFailoverStrategy. A region is a set of
// subtasks that must restart together, because they exchange rows or share a connector that cannot restart in part.
// When a subtask fails, only its region is stopped (haltRegion) and restored from a checkpoint (resumeRegion), while
// the other regions keep running. Most jobs have a single region. attempt/region.go makes the decisions.
//
// Invariants:
//   - The local subtasks of each region are one actors.Attempt, so they can stop without the others.
//   - A restarted region runs under a new attempt number, called As in messages. Its stores get new folders with that
//     number as a suffix, and the old folders are kept until the new stores have linked their files.
//   - Halted is queued behind every event of the stopped subtasks, so no stale event follows it.

// regions holds what an attempt needs to restart its regions.
type regions struct {
	all  [][]dataflow.SubtaskID // on all nodes; not changed once subtasks run
	opts actors.Options         // what the attempt was opened with

	// mu guards the fields below, which the goroutines that open stores read.
	mu             sync.Mutex
	local          []dataflow.SubtaskID                    // on this node; replaced, never modified in place
	restartNumbers map[dataflow.SubtaskID]dataflow.Attempt // only of subtasks that were restarted
	retired        []string                                // their store folders before the restart
}

// regionsOf divides a plan into regions. All subtasks of a connector are in one region, unless its driver declares them
// separable.
func regionsOf(p *dataflow.Plan, sources map[string]spi.SourceDriver, sinks map[string]spi.SinkDriver) [][]dataflow.SubtaskID {
	return decide.Regions(p, func(op *dataflow.Operator) bool {
		if op.Connector == nil {
			return false
		}
		var driver any = sinks[op.Connector.Kind]
		if op.Kind == dataflow.KindSource {
			driver = sources[op.Connector.Kind]
		}
		s, ok := driver.(spi.Separable)
		return !ok || !s.Separable(*op.Connector)
	})
}

// regionOf returns the region of a subtask, or nil if that is the whole job.
func (r *regions) regionOf(s dataflow.SubtaskID) []dataflow.SubtaskID {
	i := slices.IndexFunc(r.all, func(region []dataflow.SubtaskID) bool { return slices.Contains(region, s) })
	if i >= 0 && len(r.all) > 1 {
		return r.all[i]
	}
	return nil
}

// openSubtasks starts to open subtasks, grouped by region. as and peers are passed to openWire.
func (a *attempt) openSubtasks(
	opts actors.Options, as dataflow.Attempt, subtasks []dataflow.SubtaskID, peers []control.Peer,
) error {
	w, err := a.openWire(as, subtasks, peers)
	if err != nil {
		return err
	}
	if w != nil {
		opts.Dialer = w.Wire
	}
	wanted := map[dataflow.SubtaskID]bool{}
	for _, s := range subtasks {
		wanted[s] = true
	}
	for _, region := range a.regions.all {
		opts.Subtasks = slices.DeleteFunc(slices.Clone(region), func(s dataflow.SubtaskID) bool { return !wanted[s] })
		if len(opts.Subtasks) == 0 {
			continue
		}
		live, err := a.m.rt.NewAttempt(opts)
		if err != nil {
			return err
		}
		a.live.Put(live)
		if w != nil {
			neighbours := decide.Neighbours(a.topology.PlanIndex, opts.Subtasks)
			w.regions = append(w.regions, wireRegion{live, opts.Subtasks[0], neighbours})
		}
	}
	if w != nil {
		// Attach comes last, because from then on other goroutines read w.regions.
		w.Attach(w)
	}
	return nil
}

// stopAll calls stop, which is Stop or Halt, on all regions concurrently and waits up to stopTimeout.
func stopAll(all []*actors.Attempt, stop func(*actors.Attempt, context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, live := range all {
		wg.Go(func() { errs[i] = stop(live, ctx) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// setSubtasks replaces the list of local subtasks when the node takes over those of a lost worker.
func (a *attempt) setSubtasks(all []dataflow.SubtaskID) {
	keyed := int64(control.Deploy{Plan: a.deploy.Plan, Subtasks: all}.Keyed())
	a.m.keyed.Add(keyed - a.keyed)
	a.keyed = keyed
	a.regions.mu.Lock()
	defer a.regions.mu.Unlock()
	a.regions.local = all
}

// localSubtasks returns the subtasks on this node.
func (r *regions) localSubtasks() []dataflow.SubtaskID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.local
}

// haltRegion stops and closes subtasks. If their code does not return in time, the whole attempt fails, which also ends
// its worker process.
func (a *attempt) haltRegion(h decide.Halt) {
	var some []*actors.Attempt
	for _, s := range h.Subtasks {
		live := a.live.Of(s)
		if live != nil && !slices.Contains(some, live) {
			some = append(some, live)
		}
	}
	err := stopAll(some, (*actors.Attempt).Stop)
	if errors.Is(err, context.DeadlineExceeded) {
		a.inbox.Put(classifyFailure(h.Subtasks[0], err, false))
		return
	}
	if err != nil {
		a.log.Warn("subtasks did not stop cleanly", "err", err)
	}
	a.closeUnusedWires()
	a.inbox.Put(decide.Halted{As: h.As})
}

// resumeRegion restores halted subtasks, with stores in new folders.
func (a *attempt) resumeRegion(e decide.Resume) {
	r := &a.regions
	for _, s := range e.Subtasks {
		dir := a.storeDir(s) // the old folder, because the restart number is not updated yet
		r.mu.Lock()
		r.restartNumbers[s], r.retired = e.As, append(r.retired, dir)
		r.mu.Unlock()
		delete(a.lastTimes, s)
	}
	opts := r.opts
	opts.Attempt, opts.LastEpoch, opts.Trace, opts.Ahead, opts.Restored = e.As, e.LastEpoch, e.Trace, false, nil
	opts.Skips, opts.Letters, opts.Overrides = e.Records.Skips, e.Records.Letters, e.Records.Overrides
	opts.SourceContext = a.m.sourceContext(e.Records)
	opts.Log = a.log.With("as", e.As)
	if e.Restored != 0 {
		opts.Restored = &actors.Restored{Epoch: e.Restored, Parts: e.Parts}
	}
	if err := a.openSubtasks(opts, e.As, e.Subtasks, e.Peers); err != nil {
		a.inbox.Put(classifyFailure(e.Subtasks[0], err, false))
	}
}

// dirSuffix returns the suffix of a subtask's store folder, which is empty until the subtask is restarted.
func (r *regions) dirSuffix(s dataflow.SubtaskID) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.restartNumbers[s] == 0 {
		return ""
	}
	return fmt.Sprint(".", r.restartNumbers[s])
}

// retiredDirs returns the store folders from before the restarts. With forget, it also clears the list.
func (r *regions) retiredDirs(forget bool) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	dirs := slices.Clone(r.retired)
	if forget {
		r.retired = nil
	}
	return dirs
}

// withRegion adds the subtask's region to a failure that a region failover can cure.
func (a *attempt) withRegion(f decide.Failed) decide.Failed {
	if f.Local() {
		f.Region = a.regions.regionOf(f.Subtask)
	}
	return f
}
