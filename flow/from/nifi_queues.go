package from

import (
	"maps"
	"slices"
)

// queueKind is the type of a processor that stands for a connection in which FlowFiles stay.
const queueKind = "a queue"

// addQueues gives a sink to the data that NiFi keeps: at an output port that leaves the file, before a funnel without an
// exit or a disabled processor, and at an UpdateAttribute that never releases it.
func (n *nifi) addQueues() {
	for _, p := range n.all {
		if p.holdsForever() {
			p.kind, p.props, p.out, p.every, p.cron = queueKind, nil, nil, "", false
		}
	}
	for _, p := range n.all {
		if p.kind != "" {
			for _, r := range slices.Sorted(maps.Keys(p.out)) {
				p.addQueues(r)
			}
		}
	}
}

// holdsForever reports whether p is an UpdateAttribute whose output is only itself, or is neither connected nor
// terminated, so that NiFi cannot start it.
func (p *processor) holdsForever() bool {
	if p.kind != "UpdateAttribute" || p.in == 0 {
		return false
	}
	return len(p.out) == 0 && p.ends == nil || len(p.out) == 1 && slices.Equal(p.out["success"], []*processor{p})
}

// addQueues adds one for each port of a relationship. Other dead ends get one only if nothing else has their data.
func (p *processor) addQueues(relation string) {
	kind := p.role(relation)
	if kind == roleFailure || kind == roleUnused {
		return
	}
	to, stuck := p.follow(relation)
	places := slices.DeleteFunc(slices.Clone(stuck), func(x *processor) bool { return !x.exit })
	if len(places) == 0 && to == nil && stuck != nil && kind == roleData && !p.logs() {
		places = stuck[:1]
	}
	for _, x := range places {
		queue := &processor{n: p.n, name: p.name + " " + relation, kind: queueKind, at: x.at, place: x, known: map[string]bool{}}
		if x.exit && x.name != "" {
			queue.name = x.name
		}
		p.out[relation] = append(p.out[relation], queue)
	}
}

// noteStuck accounts for the dead ends of a relationship that have no queue.
func (n *nifi) noteStuck(p *processor, relation string, stuck []*processor, w *way) {
	kind := p.role(relation)
	for _, x := range stuck {
		switch {
		case kind == roleFailure && x.exit:
			n.keepFailures(p, x, w)
		case kind == roleFailure, kind == roleUnused:
		case !slices.ContainsFunc(p.out[relation], func(queue *processor) bool { return queue.place == x }):
			n.note(x.at, "%s: NiFi keeps a copy of its relationship %s before a funnel or a disabled processor, and the flow does not", p.name, relation)
		}
	}
}

// queue returns the sink of a queue.
func (n *nifi) queue(p *processor, w *way) string {
	what := "is a dead end"
	if p.place != nil && p.place.exit {
		what = "is an output port that leaves the definition"
	} else if p.place != nil && p.place.off {
		what = "leads to the disabled processor " + p.place.name
	}
	folder := w.unique("queued/"+w.name+"/"+p.label(), "-")
	n.note(p.at, "%s %s, where NiFi keeps the FlowFiles: the flow keeps their content in the folder %s, records as JSON Lines, but not their attributes", p.name, what, folder)
	w.format = ""
	return n.put(p, "path: "+quoted(folder), w)
}
