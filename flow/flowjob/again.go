package flowjob

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A Refusal is a record that a flow rejected, as its dead-letter queue holds it.
type Refusal = exec.DeadLetter

// PutBack is the reason of the second row that the error output has of a record that was put
// back into the flow.
const PutBack = dataflow.LetterReplayed

// Done is the reason of the second row of a record that waits no more, though it was not put back.
const Done = dataflow.LetterDone

// againMark stands between the text of a flow and the refused records that it puts back, a JSON
// object a line (docs/internals/format/flow.md).
const againMark = "\n--- # put back\n"

// cutAgain takes the records to put back from the text of a flow, and returns the rest.
func (f *Flow) cutAgain() ([]byte, error) {
	text, records, ok := bytes.Cut(f.text, []byte(againMark))
	if !ok {
		return text, nil
	}
	for line := range bytes.Lines(records) {
		var r Refusal
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, fmt.Errorf("%s: a record to replay is damaged: %w", f.file, err)
		}
		f.again = append(f.again, r)
	}
	return text, nil
}

// Code tells versions of the flow, which may take over from one another, from all others.
func (f *Flow) Code() string {
	if f.again == nil {
		return f.Name
	}
	sum := sha256.Sum256(f.text)
	return f.Name + ".replay." + hex.EncodeToString(sum[:8])
}

// Errors returns the sink that gets the refused records, with the parameters of a command line.
func (f *Flow) Errors(params map[string]string) (stream.Sink, error) {
	p, err := f.compile(params)
	if err == nil && p.queue == nil {
		err = fmt.Errorf("%s has no dead-letter queue: name a sink for it, such as errors: {files: {path: refused}}", f.file)
	}
	if err != nil {
		return stream.Sink{}, err
	}
	return p.queue.out.Stream(), nil
}

// Back returns those of some refused records that can go back to the step that refused them, and a
// sentence for each kind that stays. apart lets them pass steps that keep what they saw, though these
// know nothing of what the flow itself has seen.
func (f *Flow) Back(params map[string]string, all []Refusal, apart bool) (can []Refusal, stay []string, err error) {
	p, err := f.compile(params)
	if err != nil {
		return nil, nil, err
	}
	steps := p.plannedSteps()
	known, lines := p.entries(), map[string]string{} // lines: what a source reads
	for _, r := range p.sources {
		if r.input.Source.Polls() {
			known[r.name+exec.PollSuffix] = 0
		}
		lines[r.name+exec.LinesSuffix] = r.input.Tabular
	}
	by := map[string][]Refusal{}
	for _, r := range all {
		by[r.Step] = append(by[r.Step], r)
	}
	for _, step := range slices.Sorted(maps.Keys(by)) {
		at, ok := known[step]
		n := len(by[step])
		if lines[step] != "" {
			stay = append(stay, fmt.Sprintf("%s that %q rejected stay pending (%d), because they cannot be read without their file: put the corrected rows into a new file for that source, then use weir errors done", lines[step], strings.TrimSuffix(step, exec.LinesSuffix), n))
			continue
		}
		if !ok {
			stay = append(stay, fmt.Sprintf("records that %q rejected stay pending (%d), because the flow no longer has that step: choose another with --at", step, n))
			continue
		}
		if i, sink := slices.IndexFunc(steps[at:], is[plan.Aggregate]), p.upsertSink(); i >= 0 && sink != "" {
			stay = append(stay, fmt.Sprintf("records that %q rejected stay pending (%d), because the window %q would aggregate only them, and the sink %q keeps one row per key, so it would discard that partial result or overwrite the full one: correct the stored results yourself or recompute them from the source, then use weir errors done", step, n, steps[at+i].Step, sink))
			continue
		}
		if i := slices.IndexFunc(steps[at:], isStateful); i >= 0 && !apart {
			stay = append(stay, fmt.Sprintf("records that %q rejected stay pending (%d), because they would pass the stateful step %q without the state of the running flow: --apart allows that", step, n, steps[at+i].Step))
			continue
		}
		if p.changeFields() != nil && p.appliesChanges() && !apart {
			stay = append(stay, fmt.Sprintf("changes that %q rejected stay pending (%d), because an old change would undo later updates and deletes of its row: update the rows at the source and use weir errors done, or replay with --apart if they have not changed since", step, n))
			continue
		}
		can = append(can, by[step]...)
	}
	return can, stay, nil
}

// plannedSteps returns the last node of each step, in their order.
func (p *compiled) plannedSteps() (steps []*plan.Node) {
	for _, n := range p.plan.Nodes {
		switch n.Op.(type) {
		case plan.Scan, plan.Mirror, plan.Union, plan.Provenance, plan.Branch, plan.OnlyDeclared, plan.Write:
		default:
			steps = append(steps, n)
		}
	}
	return steps
}

// isStateful reports whether what a node makes of a row depends on other rows.
func isStateful(n *plan.Node) bool { return n.State().Keeps != "" }

// entries returns the number of steps before each source, step and sink.
func (p *compiled) entries() map[string]int {
	before, steps := map[string]int{}, p.plannedSteps()
	for _, s := range p.sources {
		before[s.name] = 0
	}
	for i, n := range steps {
		before[n.Step] = i
	}
	for _, s := range p.sinks {
		before[s.name] = len(steps)
	}
	return before
}

// upsertSink returns the name of a sink that keeps one row per key, itself or in its failover, or "".
func (p *compiled) upsertSink() string {
	for _, first := range p.sinks {
		if slices.ContainsFunc(first.chain(), func(s *sink) bool { return s.out.Keyed() }) {
			return first.name
		}
	}
	return ""
}

// Again returns the text of a flow that reads nothing but refused records, and puts each back at
// the step that refused it. Those whose reason is Done only leave the list.
func (f *Flow) Again(all []Refusal) ([]byte, error) {
	text, _, _ := bytes.Cut(f.text, []byte(againMark))
	out := bytes.NewBuffer(append(bytes.Clone(text), againMark...))
	for _, r := range all {
		if err := json.NewEncoder(out).Encode(r); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}
