package steps

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// explain sets Why and Silent. It asks the job manager about a job that has one operator for each step.
func (r *reading) explain(steps []api.Step, edges []jobmanager.EdgeInfo) {
	j := *r.job
	j.Plan, j.Edges, j.Slowest = dataflow.Plan{}, edges, nil
	for i, s := range steps {
		op := dataflow.Operator{Name: r.steps[i].title, Kind: dataflow.KindOp, Parallelism: len(s.Subtasks)}
		if s.Role == api.SinkRole || s.Role == api.DeadLettersRole {
			op.Kind = dataflow.KindSink
		}
		j.Plan.Graph.Operators = append(j.Plan.Graph.Operators, op)
		if s.Bottleneck {
			j.Slowest = append(j.Slowest, op.Name)
		}
	}
	subtasks := slices.Concat(r.subtasks...)
	for i := range steps {
		s := &steps[i]
		if s.Bottleneck && s.Kind == "limit" { // to the engine, its pauses are calls that take long
			s.Why = append(s.Why, sentence(fmt.Sprintf("%s is the bottleneck: it lets rows pass only at its configured rate", r.steps[i].title)))
			continue
		}
		first := r.silence(steps, i)
		s.Silent = first != nil
		for _, text := range jobmanager.WhyOfStep(j, subtasks, r.steps[i].title, first...) {
			s.Why = append(s.Why, sentence(text))
		}
	}
}

// silence says why a step that has taken rows emits none, or returns nil if it does not wait for event time. Many steps
// have timers that only free their state, so one without windows must not have emitted anything.
func (r *reading) silence(steps []api.Step, i int) []string {
	s, windowed := &steps[i], r.steps[i].windowed
	w, waits := jobmanager.WaitOf(r.job, r.reports, s.Operators)
	if !waits || s.OutRate > 0 || !windowed && (s.In == 0 || s.Out > 0) {
		return nil
	}
	text := "its next timer is due at " + timeText(w.Due)
	if windowed {
		text = "its next window ends at " + timeText(w.Due)
	}
	if w.Watermark == dataflow.MinTime {
		text += ", but there is no watermark yet"
	} else {
		text += ", but the watermark is at " + timeText(w.Watermark)
	}
	holder, known := r.stepOf[w.Source]
	if !known {
		return []string{text + ", and no source has sent a later event time"}
	}
	split := "split"
	if d := steps[holder].Dataset; d != nil && d.Kind == api.TopicDataset {
		split = "partition"
	}
	all := []string{fmt.Sprintf("%s, held back by %s %s of %s", text, split, w.Split, r.steps[holder].title)}
	if op := r.operators[w.Source]; op.LagKnown && op.Lag == 0 {
		all = append(all, fmt.Sprintf("%s has read all that there is, so the watermark waits for records with later event times", r.steps[holder].title))
	}
	return all
}

func timeText(micros int64) string {
	return time.UnixMicro(micros).UTC().Format("2006-01-02 15:04:05.999 UTC")
}

// sentence capitalizes a text unless it begins with a name, as errors do, and ends it with a period.
func sentence(text string) string {
	for _, word := range []string{"the ", "its ", "nothing ", "subtask ", "output ", "task manager "} {
		if strings.HasPrefix(text, word) {
			text = strings.ToUpper(text[:1]) + text[1:]
		}
	}
	return strings.TrimSuffix(text, ".") + "."
}
