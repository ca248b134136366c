package steps

import (
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A reading is the figures of a job at one time, by step.
type reading struct {
	*Outline
	job       *jobmanager.Info
	reports   []jobmanager.SubtaskInfo // of the operators
	operators map[dataflow.OperatorID]jobmanager.OperatorInfo
	subtasks  [][]jobmanager.SubtaskInfo // by step, as if that were one operator with its title as name
}

func (o *Outline) read(j *jobmanager.Info, reports []jobmanager.SubtaskInfo) *reading {
	r := &reading{Outline: o, job: j, reports: reports, operators: map[dataflow.OperatorID]jobmanager.OperatorInfo{}}
	for _, op := range j.Operators {
		r.operators[op.Operator] = op
	}
	byOperator := map[dataflow.OperatorID][]jobmanager.SubtaskInfo{}
	full := map[dataflow.SubtaskID]float64{}
	for _, s := range reports { // those of a subtask are in the order of its chain
		if j.Phase.Terminal() {
			s.Working, s.Saturated = 0, 0
		}
		full[s.Subtask] += s.Saturated
		s.Held = max(0, s.Held-full[s.Subtask]) // what remains is the wait for later operators
		byOperator[s.Operator] = append(byOperator[s.Operator], s)
	}
	for i := range o.steps {
		r.subtasks = append(r.subtasks, r.merge(&o.steps[i], byOperator))
	}
	return r
}

// Steps returns the steps of a job with their figures. reports are those of its subtasks.
func (o *Outline) Steps(j *jobmanager.Info, reports []jobmanager.SubtaskInfo, now time.Time) api.JobSteps {
	r := o.read(j, reports)
	out := api.JobSteps{At: now, Job: j.ID, Pipeline: j.Pipeline, Language: o.language, Phase: j.Phase, Trouble: j.Trouble, Unknown: o.unknown, Steps: []api.Step{}}
	for i := range o.steps {
		out.Steps = append(out.Steps, r.figures(i))
	}
	var between []jobmanager.EdgeInfo
	out.Edges, between = r.edges()
	if i := r.bottleneck(); i >= 0 {
		out.Steps[i].Bottleneck = true
	}
	r.explain(out.Steps, between)
	return out
}

// Bottleneck returns the label of the step that the others wait for, or "".
func (o *Outline) Bottleneck(j *jobmanager.Info, reports []jobmanager.SubtaskInfo) string {
	if i := o.read(j, reports).bottleneck(); i >= 0 {
		return o.steps[i].Label
	}
	return ""
}

// bottleneck returns the busiest of the steps that have one of the job's slowest operators, or -1.
func (r *reading) bottleneck() int {
	found, most := -1, 0.0
	if r.job.Phase != fsm.Running { // its last reports are of a failure or of its end
		return found
	}
	for _, op := range r.job.Slowest {
		if i, ok := r.stepOf[op]; ok {
			for _, s := range r.subtasks[i] {
				if s.Busy > most {
					found, most = i, s.Busy
				}
			}
		}
	}
	return found
}

// merge returns one report for each parallel instance of a step. Its Busy is the step's own share of the time. The
// operators of a step may be in several chains, which run side by side, so that the busiest chain counts.
func (r *reading) merge(s *step, byOperator map[dataflow.OperatorID][]jobmanager.SubtaskInfo) (all []jobmanager.SubtaskInfo) {
	type share struct{ working, saturated float64 }
	shares, merged := map[dataflow.SubtaskID]share{}, map[int]*jobmanager.SubtaskInfo{}
	for _, op := range s.Operators {
		for _, part := range byOperator[op] {
			m := merged[part.Subtask.Index]
			if m == nil {
				m = &jobmanager.SubtaskInfo{OperatorReport: control.OperatorReport{Operator: s.title, Lag: -1, Counts: map[string]int64{}}}
				merged[part.Subtask.Index] = m
			}
			own := share{shares[part.Subtask].working + part.Working, shares[part.Subtask].saturated + part.Saturated}
			shares[part.Subtask] = own
			if load := min(1, own.working+own.saturated); load >= m.Busy {
				m.Busy, m.Working, m.Saturated, m.Node = load, own.working, own.saturated, part.Node
				m.Subtask = dataflow.SubtaskID{Chain: r.titleOf(part.Subtask.Chain), Index: part.Subtask.Index}
			}
			r.addReport(s, m, &part)
		}
	}
	for _, index := range slices.Sorted(maps.Keys(merged)) {
		all = append(all, *merged[index])
	}
	return all
}

// addReport adds what an operator of a step reports, but for its load. The operators come in their order.
func (r *reading) addReport(s *step, m, part *jobmanager.SubtaskInfo) {
	in, out := s.counts(part.Operator)
	keyed := slices.Contains(s.Keyed, part.Operator)
	switch {
	case len(s.Keyed) == 1 && s.Role != api.SourceRole: // skew shows after the rows are partitioned
		if keyed {
			m.In = part.In
		}
	case in:
		m.In += s.taken(part.In, part.Out)
	}
	if out {
		m.Out += s.given(part.In, part.Out)
	}
	m.Watermark, m.Idle = part.Watermark, part.Idle
	if s.Role == api.SourceRole || s.Role == api.StepRole {
		m.Held = part.Held
	}
	m.State, m.Lag, m.HotShare = m.State+part.State, max(m.Lag, part.Lag), max(m.HotShare, part.HotShare)
	m.Early = m.Early || part.Early && s.Role == api.SourceRole
	if part.Outside != "" {
		m.Outside = part.Outside
	}
	if part.Awaits != "" {
		m.Awaits = "an input"
		if from := jobmanager.Sender(r.reports, part.Awaits); from != nil {
			m.Awaits = string(r.titleOf(from.Operator))
		}
	}
	for name, n := range part.Counts {
		m.Counts[name] += n
	}
}

func (o *Outline) titleOf(op dataflow.OperatorID) dataflow.OperatorID {
	if i, ok := o.stepOf[op]; ok {
		return o.steps[i].title
	}
	return op // of the job's previous version, whose reports have not been replaced yet
}

// counts reports whether the rows of an operator count as those that come into the step, and as those that leave it.
func (s *step) counts(op dataflow.OperatorID) (in, out bool) {
	return slices.Contains(s.entries, op), slices.Contains(s.exits, op)
}

// taken returns what an entry has taken. For a source that is what it has read.
func (s *step) taken(in, out int64) int64 {
	if s.Role == api.SourceRole {
		return out
	}
	return in
}

// given returns what an exit has passed on. For a sink that is what it has written.
func (s *step) given(in, out int64) int64 {
	if s.Role == api.SourceRole || s.Role == api.StepRole {
		return out
	}
	return in
}

func (r *reading) figures(i int) api.Step {
	s := &r.steps[i]
	out := s.Step
	var own jobmanager.Info
	for _, name := range s.Operators {
		op, reported := r.operators[name]
		if !reported {
			continue
		}
		own.Operators = append(own.Operators, op)
		out.Watermark, out.StateBytes = eventTime(op.Watermark), out.StateBytes+op.State
		r.addRows(s, &out, op)
		if source := r.job.Plan.Graph.Operator(name); source.Kind == dataflow.KindSource && !r.job.Phase.Terminal() {
			jobmanager.AddLag(&out.Lag, &out.LagBytes, source.Connector, op)
		}
	}
	out.LateRows, out.Subtasks = own.Late(), []api.Subtask{}
	for _, m := range r.subtasks[i] {
		out.Load, out.Backpressured = max(out.Load, m.Busy), max(out.Backpressured, m.Held)
		out.Subtasks = append(out.Subtasks, api.Subtask{Index: m.Subtask.Index, Node: m.Node, In: m.In, Out: m.Out, Load: m.Busy,
			Backpressured: m.Held, Watermark: eventTime(m.Watermark), StateBytes: m.State, HotKeyShare: m.HotShare})
	}
	return out
}

func (r *reading) addRows(s *step, to *api.Step, op jobmanager.OperatorInfo) {
	in, out := s.counts(op.Operator)
	switch {
	case in && s.Role == api.SourceRole:
		to.In, to.InRate = to.In+op.Out, to.InRate+op.OutRate
	case in:
		to.In, to.InRate = to.In+op.In, to.InRate+op.InRate
	}
	switch {
	case out && (s.Role == api.SinkRole || s.Role == api.DeadLettersRole):
		to.Out, to.OutRate = to.Out+op.In, to.OutRate+op.InRate
	case out:
		for _, e := range r.job.Edges { // an operator counts its dead letters as output
			if e.From == op.Operator && r.steps[r.stepOf[e.To]].Role == api.DeadLettersRole {
				op.Out, op.OutRate = max(0, op.Out-e.Rows), max(0, op.OutRate-e.Rate)
			}
		}
		to.Out, to.OutRate = to.Out+op.Out, to.OutRate+op.OutRate
	}
}

// eventTime returns the time of a watermark, or the zero time if it is no time that JSON can have.
func eventTime(micros int64) time.Time {
	if t := time.UnixMicro(micros).UTC(); t.Year() >= 1 && t.Year() <= 9999 {
		return t
	}
	return time.Time{}
}

// edges returns the edges between steps, and the same for explain. Of several that join two steps, the one with the
// most rows is for samples.
func (r *reading) edges() ([]api.StepEdge, []jobmanager.EdgeInfo) {
	edges, infos, index, g := []api.StepEdge{}, []jobmanager.EdgeInfo{}, map[[2]int]int{}, &r.job.Plan.Graph
	for n, e := range g.Edges {
		from, to := r.stepOf[e.From], r.stepOf[e.To]
		if from == to {
			continue
		}
		var now jobmanager.EdgeInfo
		if n < len(r.job.Edges) {
			now = r.job.Edges[n]
		}
		i, known := index[[2]int{from, to}]
		if !known {
			i, index[[2]int{from, to}] = len(edges), len(edges)
			edges = append(edges, api.StepEdge{From: r.steps[from].Name, To: r.steps[to].Name})
			infos = append(infos, jobmanager.EdgeInfo{From: r.steps[from].title, To: r.steps[to].title})
		}
		edge, info := &edges[i], &infos[i]
		if now.Rows >= info.Rows {
			info.Rows, edge.FromOperator, edge.ToOperator = now.Rows, e.From, e.To
			if next := g.Out(e.To); r.steps[to].Role == api.DeadLettersRole && len(next) == 1 { // it makes rows of a connector's bytes
				edge.FromOperator, edge.ToOperator = e.To, g.Edges[next[0]].To
			}
		}
		info.Waiting, info.Held = info.Waiting+now.Waiting, max(info.Held, now.Held)
		edge.Rate, edge.Backpressured = edge.Rate+now.Rate, info.Held
	}
	return edges, infos
}
