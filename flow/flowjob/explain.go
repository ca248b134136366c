package flowjob

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
)

// A Part is a source, a step or a sink of a flow, for people.
type Part struct {
	Name string   `json:"name"`
	Kind string   `json:"kind"` // such as kafka or where
	Does string   `json:"does"`
	To   []string `json:"to,omitempty"` // parts that get its rows
	// Once tells of sources and sinks whether each record counts exactly once, and Why of all parts
	// what one should know of that.
	Once bool   `json:"once"`
	Why  string `json:"why,omitempty"`
}

// Explain tells what a flow is made of, in the order of its rows.
func (f *Flow) Explain(params map[string]string) ([]Part, error) {
	p, err := f.compile(params)
	if err != nil {
		return nil, err
	}
	var sinks []string
	for _, w := range p.sinks {
		sinks = append(sinks, w.entry(0))
	}
	behind := func(step int) []string { // who gets the rows that leave a step
		if step < len(p.steps) {
			return []string{p.steps[step].name}
		}
		return sinks
	}
	var out []Part
	for _, r := range p.sources {
		out = append(out, Part{Name: r.name, Kind: r.input.Source.Name, Does: "reads " + r.input.Source.Doc, To: behind(0), Once: r.input.Source.ExactlyOnce, Why: r.input.Source.Guarantee})
	}
	for i, s := range p.steps {
		out = append(out, Part{Name: s.name, Kind: s.kind.Name, Does: s.kind.Doc, To: behind(i + 1), Once: true, Why: s.kind.Why})
	}
	policy := p.plan.Errors
	for _, w := range p.sinks {
		for i, s := range w.steps {
			out = append(out, Part{Name: s.name, Kind: s.kind.Name, Does: s.kind.Doc, To: []string{w.entry(i + 1)}, Once: true, Why: s.kind.Why})
		}
		x := Part{Name: w.name, Kind: w.spec.Name, Does: "writes " + w.spec.Doc, Once: w.out.ExactlyOnce, Why: w.out.Guarantee}
		if p.mirror {
			x.Does = "mirrors each source table into a Delta table (change data capture)"
		}
		after := ""
		for _, second := range w.failover.chain() {
			x.Does += "; " + second.spec.Name + " while " + cmp.Or(after, "it refuses rows")
			x.Once, after = x.Once && second.out.ExactlyOnce, "those before it do"
		}
		if w.failover == nil && (policy.Retry.Times > 0 || w.spec.Rejects != spec.RejectsNothing) && p.queue != nil && w.canFailOver() && p.queue.canFailOver() {
			x.Does += "; the errors while it refuses rows"
			x.Once, after = x.Once && p.queue.out.ExactlyOnce, "it does"
		}
		if after != "" {
			x.Why += "; the sink of each checkpoint's rows is recorded before they become visible, so each row is in exactly one sink. A batch whose outcome is unknown stays queued for the failed sink"
		}
		if w.ignoresDeletes {
			x.Why += "; it has a key but applies no deletes, because the flow reads or keeps _change_type: changes: apply makes it apply them"
		}
		out = append(out, x)
	}
	var queue *spec.Output
	if p.queue != nil {
		queue = p.queue.out
	}
	return append(out, PolicyPart(policy.Action, queue)), nil
}

// PolicyPart describes an error policy. queue is its dead-letter queue, if it has one.
func PolicyPart(action plan.Action, queue *spec.Output) Part {
	switch action {
	case plan.Fail:
		return Part{Name: "errors", Kind: "fail", Does: "a record that cannot be used stops the job", Once: true}
	case plan.Drop:
		return Part{Name: "errors", Kind: "drop", Does: "records that cannot be used are counted and dropped"}
	default:
		return Part{Name: "errors", Kind: queue.Sink.Name, Does: "is the dead-letter queue, which weir errors lists and replays", Once: queue.ExactlyOnce, Why: queue.Guarantee}
	}
}

// Given returns those of some parameters that the flow has.
func (f *Flow) Given(all map[string]string) map[string]string {
	own := map[string]string{}
	for key := range yamlfile.Pairs(f.params) {
		if v, ok := all[key.Value]; ok {
			own[key.Value] = v
		}
	}
	return own
}

// Parameters returns the values of all parameters that the flow has: those given, else the file's.
func (f *Flow) Parameters(given map[string]string) map[string]string {
	all := map[string]string{}
	for key, value := range yamlfile.Pairs(f.params) {
		all[key.Value] = value.Value
	}
	maps.Copy(all, f.Given(given))
	return all
}

// Verdict says in one sentence whether the records of a flow count exactly once.
func Verdict(parts []Part) string {
	not := map[string]bool{}
	for _, p := range parts {
		if !p.Once {
			not[p.Name] = true
		}
	}
	if len(not) == 0 {
		return "Each record counts exactly once, also after a failure."
	}
	return "Each record counts exactly once, except at " + strings.Join(slices.Sorted(maps.Keys(not)), ", ") + "."
}
