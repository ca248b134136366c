package from

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A flow has a sink for each path through the graph, so paths that fork and join again multiply.
const (
	maxSinks  = 200 // of a flow, after which only placeholders are added
	maxVisits = 16  // of one processor in a flow
)

// A hop leads to a processor.
type hop struct {
	to        *processor
	condition string // "": all rows take it
	query     string // the property of QueryRecord that applies
}

// start translates a source and all that follows it.
func (n *nifi) start(p *processor, w *way) {
	source, at := n.source(p, w)
	p.check()
	if at != p {
		at.check()
	}
	w.source, w.passed = source, []*processor{p, at}
	if source == "" {
		w.source = n.placeholder()
		w.forget()
	}
	w.add(n.placeholder())
	n.leave(at, w, nil, nil)
}

// visit translates a processor that gets the FlowFiles of a way, and all that follow it.
func (n *nifi) visit(p *processor, w *way) {
	w.visits[p]++
	switch {
	case slices.Contains(w.passed, p):
		n.fault(p.at, "%s is part of a cycle, and records in a flow cannot return to an earlier step: remove the connection that leads back", p.name)
	case w.opaque && w.visits[p] > 1 && len(p.out) > 0:
		n.fault(p.at, "%s also gets the records of another branch: repeat its steps here", p.name)
	case w.visits[p] > maxVisits && len(p.out) > 0, len(w.leaves) >= maxSinks:
		n.fault(p.at, "%s: a flow can have %d sinks, and %d paths through one processor: split the definition", p.name, maxSinks, maxVisits)
		p.leaveOut()
	default:
		p.reached, w.passed = true, append(w.passed, p)
		original := n.copyOf(p, w)
		if p.writes() || p.onlyLogs() {
			n.finish(p, w, original)
			return
		}
		conditions := n.transform(p, w)
		if original != nil && p.kind == "InvokeHTTP" { // the input goes on after a successful request
			original.steps, original.widened = w.steps, true
		}
		n.leave(p, w, original, conditions)
		return
	}
	w.end(p, n.placeholder())
}

// transform adds the steps of a processor, or a placeholder. It returns the conditions of its relationships, if any.
func (n *nifi) transform(p *processor, w *way) map[string]string {
	steps := w.steps
	conditions := n.step(p, w)
	p.check()
	if text := n.placeholder(); text != "" {
		w.steps = steps
		w.add(text)
		w.forget()
		return nil
	}
	return conditions
}

// finish translates a processor that becomes a sink. original is the way of the input that it passes on, or nil.
func (n *nifi) finish(p *processor, w, original *way) {
	sink := n.sink(p, w)
	p.check()
	if sink == "" {
		sink = n.placeholder()
	}
	out, stray := n.onward(p, w)
	for _, r := range slices.Sorted(maps.Keys(out)) {
		if r != p.passesOn {
			n.omit(p, r, out[r])
		}
	}
	w.add(n.placeholder())
	w.end(p, sink)
	n.visitCopies(out[p.passesOn], original)
	n.visitStray(stray, w)
}

func (w *way) end(p *processor, sink string) {
	w.leaves = append(w.leaves, leaf{w.unique(p.label(), "-"), sink, w.steps})
}

// leave follows the relationships of a processor that is not a sink.
func (n *nifi) leave(p *processor, w, original *way, conditions map[string]string) {
	out, stray := n.onward(p, w)
	copies := out[p.passesOn]
	delete(out, p.passesOn)
	var hops []hop
	for _, r := range slices.Sorted(maps.Keys(out)) {
		if conditions != nil && conditions[r] == "" {
			p.fault("", "its relationship %s has no condition with this routing strategy", r)
		}
		for _, to := range out[r] {
			h := hop{to: to, condition: conditions[r]}
			if p.kind == "QueryRecord" {
				h.query = r
			}
			hops = append(hops, h)
		}
	}
	if hops == nil && (copies == nil || p.kind != "InvokeHTTP") {
		n.deadEnd(p, w)
	}
	w.add(n.placeholder())
	for _, h := range hops {
		next := w.fork()
		next.forked = w.forked || len(hops) > 1
		if h.condition != "" {
			next.add("where: " + quoted(h.condition))
		}
		if h.query != "" {
			n.queryRecords(p, h.query, next)
			next.add(n.placeholder())
		}
		n.visit(h.to, next)
	}
	if p.kind == "DistributeLoad" && len(hops) > 1 && len(w.leaves) != len(hops) && !w.opaque {
		p.fault("", "a flow spreads records over sinks: remove the forks after this processor")
	}
	n.visitCopies(copies, original)
	n.visitStray(stray, w)
}

func (n *nifi) visitCopies(to []*processor, original *way) {
	if original == nil {
		return
	}
	for _, p := range to {
		n.visit(p, original.fork())
	}
}

// deadEnd ends a way at a processor that passes its data to no other.
func (n *nifi) deadEnd(p *processor, w *way) {
	switch last := len(w.steps) - 1; {
	case !known(p.kind) && last >= 0 && p.in > 0 && strings.HasPrefix(w.steps[last].text, "placeholder"):
		before := w.fork() // its placeholder is the sink
		before.steps = w.steps[:last]
		before.end(p, w.steps[last].text)
	case p.answers && slices.ContainsFunc(w.passed, (*processor).logs):
		w.toLine()
		w.end(p, cmp.Or(n.placeholder(), "console: {}"))
	case slices.ContainsFunc(p.ends, func(r string) bool { return p.role(r) == roleData }):
		n.note(p.at, "%s terminates its output, so the flow discards it too", p.name)
		w.end(p, cmp.Or(n.placeholder(), "blackhole: {}"))
	default:
		n.fault(p.at, "%s leads nowhere: connect it with a processor that writes, such as PublishKafka, PutFile or InvokeHTTP", p.name)
		w.end(p, n.placeholder())
	}
}

// visitStray adds to a draft what follows relationships that flows do not have. The way has a placeholder for them.
func (n *nifi) visitStray(stray []*processor, w *way) {
	for _, p := range stray {
		if w.visits[p] == 0 {
			next := w.fork()
			next.forget()
			next.add("placeholder: " + quoted("choose the records that "+p.name+" gets from "+w.passed[len(w.passed)-1].name))
			n.visit(p, next)
		}
	}
}

// step adds what a processor does, and returns the conditions of its relationships if it chooses among them.
func (n *nifi) step(p *processor, w *way) map[string]string {
	switch p.kind {
	case "LogAttribute", "LogMessage":
		p.own() // they only shape the log's text
		n.note(p.at, "%s only logs the records that pass it, and is left out", p.name)
	case "ConvertJSONToSQL":
		n.prepareInsert(p, w)
	case "ExecuteSQL", "ExecuteSQLRecord":
		n.queryPerRow(p, w)
	case "UpdateCounter":
		n.note(p.at, "%s is left out: the metrics of a flow count the records of each step", p.name)
	case "DuplicateFlowFile":
		n.duplicate(p, w)
	case "ControlRate":
		n.controlRate(p, w)
	case "DistributeLoad":
		n.distribute(p, w)
	case "HandleHttpResponse":
		if !p.answers {
			p.unlike()
		}
	case "InvokeHTTP":
		n.request(p, w)
	default:
		return n.textStep(p, w)
	}
	return nil
}

// known reports whether a type of processor is supported.
func known(kind string) bool {
	kind, _, _ = strings.Cut(kind, "_")
	_, ok := rulesOf[kind]
	return ok
}
