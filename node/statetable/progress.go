package statetable

import (
	"cmp"
	"context"

	"github.com/weirstream/weir/dataflow"
)

// progressProperty is the table property in which an export records its progress.
const progressProperty = "weir.state.progress"

// progress is how far event time had come for an operator. It belongs to no key. Without it, a job would take rows
// that are late, and fire sliding windows again.
type progress struct {
	Window    string `json:"window,omitempty"` // the definition of the operator's windows
	KeyGroups int    `json:"key_groups"`
	Watermark int64  `json:"watermark"`        // that all subtasks had reached
	Target    int64  `json:"target,omitempty"` // that some had reached or were reaching
	Fired     []run  `json:"fired,omitempty"`  // of sliding windows
}

// A run is the row of the kind "group" that consecutive key groups have.
type run struct {
	dataflow.KeyGroups
	End  int64 `json:"end"`
	Hash int64 `json:"hash"`
}

func (o *operator) groupState() *namedState {
	return o.find(func(s *namedState) bool { return s.info.Kind == dataflow.GroupState })
}

func (s *source) progress(ctx context.Context) (*progress, error) {
	p := &progress{Window: s.def.Window, KeyGroups: s.keyGroups, Watermark: dataflow.MaxTime, Target: dataflow.MinTime}
	for _, part := range s.manifest.Parts {
		if st, ran := part.Operators[s.def.Name]; ran && st.Watermark < dataflow.MaxTime {
			p.Watermark = min(p.Watermark, st.Watermark)
			p.Target = max(p.Target, st.Watermark, cmp.Or(st.Target, dataflow.MinTime))
		}
	}
	if p.Watermark == dataflow.MaxTime { // the input had ended, and that of the next job has not
		p.Watermark = dataflow.MinTime
	}
	if p.Target == p.Watermark || p.Target == dataflow.MaxTime {
		p.Target = 0
	}
	st := s.groupState()
	for g := 0; st != nil && g < s.keyGroups; g++ {
		rows, err := s.scanPrefix(ctx, dataflow.AppendRowPrefix(nil, g, st.info.ID))
		if err != nil {
			return nil, err
		}
		var v any
		if rows.Next() {
			v, err = st.decode(rows.Value)
		}
		if err := cmp.Or(err, rows.Close()); err != nil {
			return nil, err
		}
		if fields, ok := v.([]any); ok {
			p.add(g, fields[0].(int64), fields[1].(int64))
		}
	}
	return p, nil
}

func (p *progress) add(group int, end, hash int64) {
	if n := len(p.Fired); n > 0 && p.Fired[n-1].To == group && p.Fired[n-1].End == end && p.Fired[n-1].Hash == hash {
		p.Fired[n-1].To++
		return
	}
	p.Fired = append(p.Fired, run{dataflow.KeyGroups{From: group, To: group + 1}, end, hash})
}

func (w *writer) writeProgress(p *progress) error {
	st := w.groupState()
	for _, r := range p.Fired {
		for g := max(r.From, 0); st != nil && g < min(r.To, w.keyGroups); g++ {
			lowestHash := (uint64(g)<<32 + uint64(w.keyGroups) - 1) / uint64(w.keyGroups)
			key := dataflow.AppendRowKey(nil, g, st.info.ID, uint32(lowestHash), nil)
			if err := w.sorter.Add(key, st.encode(nil, []any{r.End, r.Hash})); err != nil {
				return err
			}
		}
	}
	return nil
}
