package from

import (
	"cmp"
	"slices"
)

// The relationship original, and success after a write, carry a processor's input once it has succeeded. A flow has
// them only where it can keep that condition and that order, or where neither matters.

// findCopies decides which processors pass on their input.
func (n *nifi) findCopies() {
	for _, p := range n.all {
		switch {
		case p.kind == "InvokeHTTP":
			if p.in > 0 && p.feeds("Original") {
				p.passesOn = "Original"
			}
		case p.writes():
			// Sinks commit in any order, so what follows must not be able to notice the first write.
			inert := p.feeds("success") && p.allNext("success", func(x *processor) bool { return x.leadsOnlyTo((*processor).inert) })
			if inert && (p.storesAnything() || p.allNext("success", p.getsFailures)) {
				p.passesOn = "success"
			}
		case !known(p.kind) || !p.feeds("original"):
		case p.kind == "SplitText", p.kind == "MergeContent", p.kind == "SplitJson", p.allNext("original", p.getsFailures):
			p.passesOn = "original"
		}
	}
}

// storesAnything reports whether p becomes a sink of files that rejects no record.
func (p *processor) storesAnything() bool { return slices.Contains(fileSinks, p.kind) && !p.parses() }

func (p *processor) inert() bool {
	return p.storesAnything() || p.logs() || p.kind == "UpdateAttribute"
}

func (p *processor) allNext(relation string, meets func(*processor) bool) bool {
	return !slices.ContainsFunc(p.next(relation), func(x *processor) bool { return !meets(x) })
}

// getsFailures reports whether the failures of p go to x.
func (p *processor) getsFailures(x *processor) bool {
	next, stuck := p.follow("failure")
	return slices.Contains(append(next, stuck...), cmp.Or(x.place, x))
}

// alwaysReaches reports whether the flow gives x the input of p whether or not p succeeds.
func (p *processor) alwaysReaches(x *processor) bool {
	return slices.Contains(p.next(p.passesOn), x) && p.allNext(p.passesOn, p.getsFailures)
}

// copyOf returns the way of the input that a processor passes on, or nil. It is called before p is translated.
func (n *nifi) copyOf(p *processor, w *way) *way {
	if p.passesOn == "" {
		return nil
	}
	w.forked = true
	switch {
	case w.opaque:
	case w.text == "" && (p.parses() || p.kind == "InvokeHTTP"), w.content != "":
		p.fault("", "its relationship %s needs the input as text, and the flow has already parsed it: connect what follows beside this processor", p.passesOn)
	case p.kind == "SplitJson" && !p.allNext(p.passesOn, p.getsFailures):
		// What cannot be split is rejected before the fork.
		parts := sqlCall("nifi_split_json", w.text, sqlText(p.nullOption()), sqlText(p.jsonPath(splitProperty)))
		w.add("where: " + quoted("to_json("+parts+") != ''"))
	case p.writes():
		n.note(p.at, "%s: the flow writes to what follows it in the same checkpoint, not afterwards", p.name)
	}
	return w.fork()
}
