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

// regions are the parts of an attempt that restart by themselves. Most jobs have one.
type regions struct {
	all  [][]dataflow.SubtaskID // on all nodes; not changed once subtasks run
	opts actors.Options         // what the attempt was opened with

	// mu guards the rest, which stores are opened by.
	mu             sync.Mutex
	local          []dataflow.SubtaskID                    // on this node; replaced, never written
	restartNumbers map[dataflow.SubtaskID]dataflow.Attempt // of those that were opened again
	retired        []string                                // folders of their stores before, to link files from
}

// regionsOf divides a plan. Connectors tie their subtasks together unless they say otherwise.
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

// regionOf returns the region of a subtask; nil if that is the whole job.
func (r *regions) regionOf(s dataflow.SubtaskID) []dataflow.SubtaskID {
	i := slices.IndexFunc(r.all, func(region []dataflow.SubtaskID) bool { return slices.Contains(region, s) })
	if i >= 0 && len(r.all) > 1 {
		return r.all[i]
	}
	return nil
}

// openSubtasks begins to open subtasks, those of each region apart. The others are as for connect.
func (a *attempt) openSubtasks(opts actors.Options, as dataflow.Attempt, subtasks []dataflow.SubtaskID, peers []control.Peer) error {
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
			w.regions = append(w.regions, wireRegion{live, opts.Subtasks[0], decide.Neighbours(a.topology.PlanIndex, opts.Subtasks)})
		}
	}
	if w != nil {
		w.Attach(w)
	}
	return nil
}

// stopAll stops subtasks side by side, by Stop or Halt.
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

// setSubtasks makes the attempt one of more subtasks.
func (a *attempt) setSubtasks(all []dataflow.SubtaskID) {
	keyed := int64(control.Deploy{Plan: a.deploy.Plan, Subtasks: all}.Keyed())
	a.m.keyed.Add(keyed - a.keyed)
	a.keyed = keyed
	a.regions.mu.Lock()
	defer a.regions.mu.Unlock()
	a.regions.local = all
}

// localSubtasks returns those on this node.
func (r *regions) localSubtasks() []dataflow.SubtaskID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.local
}

// haltRegion closes subtasks. Those that do not let go take the attempt with them, and so its process.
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
	a.inbox.Put(decide.Halted{As: h.As}) // behind all that they have said
}

// resumeRegion opens subtasks again, with stores in new folders.
func (a *attempt) resumeRegion(e decide.Resume) {
	r := &a.regions
	for _, s := range e.Subtasks {
		dir := a.storeDir(s)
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
	if e.Peers == nil {
		e.Peers = a.deploy.Peers
	}
	if err := a.openSubtasks(opts, e.As, e.Subtasks, e.Peers); err != nil {
		a.inbox.Put(classifyFailure(e.Subtasks[0], err, false))
	}
}

// dirSuffix is what the folder of a subtask's store ends with.
func (r *regions) dirSuffix(s dataflow.SubtaskID) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.restartNumbers[s] == 0 {
		return ""
	}
	return fmt.Sprint(".", r.restartNumbers[s])
}

// retiredDirs returns the retired folders, which with forget are no longer needed.
func (r *regions) retiredDirs(forget bool) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	dirs := slices.Clone(r.retired)
	if forget {
		r.retired = nil
	}
	return dirs
}

// withRegion gives a failure its region, unless it is one of the node or the checkpoint.
func (a *attempt) withRegion(f decide.Failed) decide.Failed {
	if f.Local() {
		f.Region = a.regions.regionOf(f.Subtask)
	}
	return f
}
