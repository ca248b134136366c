package driver

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

// A checkpoint is what the commit handles of an epoch say.
type checkpoint struct {
	epoch   dataflow.Epoch
	handles []dataflow.CommitHandle
	build   string
	shape   string   // of the query that took it
	changes []handle // of this epoch, and of aborted ones before it

	before, after uint64 // the stamps of the last change of rows, without and with changes
	ended         bool   // no row follows
	progress      progress.Report

	inputs    []stored.Input
	caughtUp  bool // all sources have
	partial   bool // some source is within a version of its table
	unaligned bool // some source of a diamond has a whole version, but not that of a round
}

func (t *target) readCheckpoint(epoch dataflow.Epoch, handles []dataflow.CommitHandle) (*checkpoint, error) {
	cp := &checkpoint{epoch: epoch, handles: handles, ended: true, caughtUp: true}
	var err error
	if cp.progress, err = delta.ReadProgress(t.env, epoch, handles); err != nil {
		return nil, err
	}
	before := map[int]uint64{} // by subtask
	reported := map[dataflow.OperatorID][]spi.Progress{}
	for _, h := range handles { // ordered by epoch
		if h.Seq != spi.ProgressSeq {
			var c handle
			if err := json.Unmarshal(h.Data, &c); err != nil {
				return nil, stop("what subtask %d prepared in checkpoint %d is damaged: %w", h.Subtask, h.Epoch, err)
			}
			if earlier, ok := before[h.Subtask]; !ok || c.Previous < earlier {
				before[h.Subtask] = c.Previous
			}
			cp.changes = append(cp.changes, c)
			continue
		}
		var p spi.Progress
		var st writerState
		err := json.Unmarshal(h.Data, &p)
		if err == nil && len(p.Writer) > 0 {
			err = json.Unmarshal(p.Writer, &st)
		}
		if err != nil {
			return nil, stop("the input positions of checkpoint %d are damaged: %w", h.Epoch, err)
		}
		if reported[p.Operator] = append(reported[p.Operator], p); p.Operator != t.env.Operator {
			_, whole := cp.progress.Inputs[string(p.Operator)]
			cp.caughtUp = cp.caughtUp && p.CaughtUp
			cp.partial, cp.unaligned = cp.partial || p.Partial && !whole, cp.unaligned || p.Partial && whole
			continue
		}
		if _, ok := before[h.Subtask]; !ok {
			before[h.Subtask] = st.Changed
		}
		cp.shape = max(cp.shape, st.Shape)
		cp.build, cp.after, cp.ended = max(cp.build, st.Build), max(cp.after, st.Changed), cp.ended && p.Ended
	}
	if cp.build == "" {
		return nil, stop("checkpoint %d does not say which build it belongs to", epoch)
	}
	cp.before = slices.Max(slices.Collect(maps.Values(before)))
	delete(reported, t.env.Operator)
	cp.inputs = []stored.Input{}
	for _, name := range slices.Sorted(maps.Keys(reported)) {
		cp.inputs = append(cp.inputs, t.input(string(name), reported[name]))
	}
	return cp, nil
}

// input joins what the subtasks of a source report.
func (t *target) input(name string, subtasks []spi.Progress) stored.Input {
	in := stored.Input{Name: name, Connector: t.Sources[name].Connector, Datasets: t.Sources[name].Datasets, Ended: true, Watermark: lowestWatermark(subtasks)}
	for _, p := range subtasks {
		in.Ended = in.Ended && p.Ended
		for _, s := range p.Splits {
			if json.Valid(s.Position) {
				in.Splits = append(in.Splits, stored.Split{Name: view.WithoutQuery(s.Split), Position: s.Position})
			} else {
				in.Splits = append(in.Splits, stored.Split{Name: view.WithoutQuery(s.Split), Bytes: s.Position})
			}
		}
	}
	for _, o := range t.env.Overrides {
		split := view.WithoutQuery(o.Split)
		if string(o.Source) == name && slices.ContainsFunc(in.Splits, func(s stored.Split) bool { return s.Name == split }) {
			in.Overrides = append(in.Overrides, stored.Override{Split: split, Offset: o.Offset, Record: o.Record, Patch: o.Patch})
		}
	}
	slices.SortFunc(in.Splits, func(a, b stored.Split) int { return cmp.Compare(a.Name, b.Name) })
	return in
}

// lowestWatermark returns nil if some subtask has no watermark yet.
func lowestWatermark(subtasks []spi.Progress) *int64 {
	lowest := dataflow.MaxTime
	for _, p := range subtasks {
		if p.Watermark != spi.FinalWatermark {
			lowest = min(lowest, p.Watermark)
		}
	}
	if lowest == dataflow.MinTime {
		return nil
	}
	return &lowest
}
