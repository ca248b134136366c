package from

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A DraftError says that parts of a NiFi file have no equivalent. Result has all its flows, and those that Drafts names
// have a placeholder for each such part.
type DraftError struct {
	Faults yamlfile.Faults
	Result *Result
	Drafts []string
}

// Error lists the faults.
func (e *DraftError) Error() string { return e.Faults.Error() }

// Unwrap returns the faults.
func (e *DraftError) Unwrap() error { return e.Faults }

// A translation is the flow of one source while it is made. All its ways share it.
type translation struct {
	name   string
	source string // without the options that later processors decide
	late   string // those options
	leaves []leaf

	names  map[string]bool // of steps, sinks and columns, in lower case
	visits map[*processor]int

	errors string       // "": they are kept, unless NiFi drops them
	retry  string       // the value of errors.retry
	drops  []*processor // that look into records, and drop those that they cannot use
	keeps  bool         // others do not
	failed *processor   // that became the dead-letter output
}

// A leaf is a sink with all steps from the source to it.
type leaf struct {
	name, sink string
	steps      []*flowStep
}

// A flowStep is shared by the ways that fork after it.
type flowStep struct {
	text string
	once *processor // whose effect must not be repeated for each sink, or nil
}

// unique returns a name that nothing else in the flow has.
func (t *translation) unique(wanted, separator string) string {
	name := wanted
	for i := 2; t.names[strings.ToLower(name)]; i++ {
		name = fmt.Sprint(wanted, separator, i)
	}
	t.names[strings.ToLower(name)] = true
	return name
}

func (p *processor) label() string { return cmp.Or(named(p.name), named(p.family()), "port") }

// placeholder returns one for the faults that have none yet, or "" if there are no such faults.
func (n *nifi) placeholder() string {
	var texts []string
	for _, f := range distinct(n.faults[n.placed:]) {
		texts = append(texts, f.Text)
	}
	n.placed = len(n.faults)
	if texts == nil {
		return ""
	}
	return "placeholder: " + quoted(strings.Join(texts, "; "))
}

func distinct(all yamlfile.Faults) (out yamlfile.Faults) {
	seen := map[yamlfile.Fault]bool{}
	for _, f := range all {
		if !seen[f] {
			out, seen[f] = append(out, f), true
		}
	}
	return out
}

// flow translates a source processor, and all that follow it.
func (n *nifi) flow(p *processor) {
	before, w := n.placed, newWay()
	w.name = n.flowName(p.label())
	if p.in > 0 || known(p.kind) && !p.reads() {
		n.fault(p.at, "%s gets its records from no processor of this definition: if they come through an input port, download the process group around it", p.name)
		w.source, w.opaque = n.placeholder(), true
		n.visit(p, w)
	} else {
		n.start(p, w)
	}
	shared := n.sharedSteps(w.leaves)
	policy := n.errors(p, w)
	if len(n.faults) == before {
		_, err := flow.Parse(w.name, n.render(p, w.translation, shared, policy))
		if faults, ok := errors.AsType[yamlfile.Faults](err); ok {
			p.fault("", "its flow needs an edit: %s", faults[0].Text)
		}
	}
	n.flows = append(n.flows, Flow{Name: w.name, Text: n.render(p, w.translation, shared, policy)})
	if len(n.faults) > before {
		n.drafts = append(n.drafts, w.name)
	}
}

// sharedSteps returns how many steps come before the first fork. The later ones are written once for each sink.
func (n *nifi) sharedSteps(leaves []leaf) (count int) {
	for !slices.ContainsFunc(leaves, func(l leaf) bool { return count == len(l.steps) || l.steps[count] != leaves[0].steps[count] }) {
		count++
	}
	seen := map[*flowStep]bool{}
	for _, l := range leaves {
		for _, s := range l.steps[count:] {
			if s.once != nil && seen[s] {
				s.once.fault("", "it stands between two forks, so a flow would run it once for each sink: give its branch a flow of its own")
			}
			seen[s] = true
		}
	}
	return count
}

// render writes a flow. Faults that concern it as a whole become its last shared step.
func (n *nifi) render(p *processor, t *translation, shared int, policy string) []byte {
	var b strings.Builder
	writeSteps := func(indent string, steps []*flowStep) {
		if len(steps) > 0 {
			fmt.Fprintf(&b, "%ssteps:\n", indent)
		}
		for _, s := range steps {
			fmt.Fprintf(&b, "%s  - %s\n", indent, s.text)
		}
	}
	source := t.source
	if t.late != "" && strings.HasSuffix(source, "}") {
		source = strings.TrimSuffix(source, "}") + t.late + "}"
	}
	comment := fmt.Sprintf("made of %s, from the processor %s on", path.Base(n.file), p.name)
	fmt.Fprintf(&b, "# %s\nflow: %s\ndialect: spark\nsource:\n  %s\n", strings.Join(strings.Fields(comment), " "), t.name, source)
	steps := slices.Clone(t.leaves[0].steps[:shared])
	if text := n.placeholder(); text != "" {
		steps = append(steps, &flowStep{text: text})
	}
	writeSteps("", steps)
	b.WriteString("sinks:\n")
	for _, l := range t.leaves {
		if len(l.steps) == shared {
			fmt.Fprintf(&b, "  %s: {%s}\n", l.name, l.sink)
			continue
		}
		fmt.Fprintf(&b, "  %s:\n    %s\n", l.name, l.sink)
		writeSteps("    ", l.steps[shared:])
	}
	switch {
	case policy == "":
	case t.retry != "":
		fmt.Fprintf(&b, "errors: {retry: %s, then: %s}\n", t.retry, policy)
	default:
		fmt.Fprintf(&b, "errors: %s\n", policy)
	}
	return []byte(b.String())
}

// errors tells where the records of a flow go that it cannot use. They are dropped only where NiFi does so.
func (n *nifi) errors(p *processor, w *way) string {
	switch {
	case w.whole:
		return ""
	case w.errors != "":
		return w.errors
	case len(w.drops) > 0 && !w.keeps:
		for _, d := range w.drops {
			n.note(d.at, "%s: what it cannot use is dropped, as NiFi does where the relationship failure ends: errors in the flow can name a place that keeps it", d.name)
		}
		return "drop"
	}
	kept := "refused/" + w.name
	if (w.text == "" || w.keeps) && !strings.HasPrefix(p.kind, "QueryDatabaseTable") {
		n.note(p.at, "%s: records that the flow cannot use, such as what is no JSON object, go to the table %s of the lake with the reason: weir errors lists them", p.name, kept)
	}
	return "{delta: " + quoted(kept) + "}"
}
