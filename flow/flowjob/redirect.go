package flowjob

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
)

// Redirect returns the dead letters that can enter the flow at the source, step or sink named at, with that name as
// their step, and a sentence for each kind that cannot.
func (f *Flow) Redirect(params map[string]string, all []Refusal, at string) (can []Refusal, stay []string, err error) {
	p, err := f.compile(params)
	if err != nil {
		return nil, nil, err
	}
	entries := p.entries()
	if _, ok := entries[at]; !ok {
		return nil, nil, fmt.Errorf("%s has no source, step or sink named %q: give --at one of %q", f.file, at, slices.Sorted(maps.Keys(entries)))
	}
	by := map[string][]Refusal{}
	for _, r := range all {
		step := r.Step
		r.Step = at
		by[step] = append(by[step], r)
	}
	for _, step := range slices.Sorted(maps.Keys(by)) {
		if why := p.obstacle(step, at); why != "" {
			stay = append(stay, fmt.Sprintf("records that %q rejected stay pending (%d), because at %q %s: correct the cause and replay without --at, or send the corrected records to the source and use weir errors done", step, len(by[step]), at, why))
			continue
		}
		can = append(can, by[step]...)
	}
	return can, stay, nil
}

// obstacle says why a record that from rejected must not enter at to. It returns "" if nothing is known against it,
// which includes a step that the flow no longer has.
func (p *compiled) obstacle(from, to string) string {
	if from == to {
		return ""
	}
	if strings.HasSuffix(from, exec.PollSuffix) || strings.HasSuffix(from, exec.LinesSuffix) {
		return "they would be taken for rows, but they are addresses or lines of a file"
	}
	entries, steps := p.entries(), p.plannedSteps()
	start, known := entries[from]
	fromSink := p.hasSink(from)
	if !known {
		if from != "sink" { // the name of a flow's only sink, before the flow got several
			return ""
		}
		start, fromSink = len(steps), true
	}
	if p.inBranch(from) || p.inBranch(to) {
		return "they would enter or leave the steps of one sink"
	}
	if p.readsText(from) != p.readsText(to) {
		return "they would have the wrong format, since a line of text is not a row"
	}
	end := entries[to]
	for _, s := range steps[min(start, end):max(start, end)] {
		switch {
		case keepsRows(s), p.inBranch(s.Step):
		case end < start:
			return fmt.Sprintf("the step %q would be applied to its own output", s.Step)
		default:
			return fmt.Sprintf("they would skip the step %q, which changes rows", s.Step)
		}
	}
	if fromSink && !p.hasSink(to) && len(p.sinks) > 1 {
		return "they could reach the other sinks a second time"
	}
	return ""
}

func (p *compiled) hasSink(name string) bool {
	return slices.ContainsFunc(p.sinks, func(w *sink) bool { return w.name == name })
}

// readsText reports whether name is a source whose records are lines of text.
func (p *compiled) readsText(name string) bool {
	return slices.ContainsFunc(p.sources, func(r *source) bool { return r.name == name && r.input.Encoding == spec.TextLines })
}

// keepsRows reports whether the rows that a node emits are unchanged.
func keepsRows(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Filter, plan.Sample, plan.Throttle, plan.Deduplicate, plan.Route, plan.Spread:
		return true
	}
	return false
}
