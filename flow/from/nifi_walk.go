package from

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// readers are the processors that look into records on their way.
var readers = strings.Fields("EvaluateJsonPath SplitJson SplitRecord ConvertRecord MergeRecord QueryRecord JoltTransformJSON PublishKafkaRecord PutElasticsearchHttp PutElasticsearchJson")

// parses reports whether a processor reads its input as JSON.
func (p *processor) parses() bool {
	return slices.Contains(readers, p.family()) || p.kind == "PublishKafka" && p.props["Record Reader"] != nil
}

// blind tells whether nothing behind a processor looks into records, so that they can be anything.
func blind(p *processor) bool {
	return !slices.ContainsFunc(p.consumers(), func(x *processor) bool {
		keyed := x.props["kafka-key"] != nil || x.props["Kafka Key"] != nil
		return keyed || x.parses() || !slices.Contains([]string{"UpdateAttribute", "MergeContent", "PutFile", "PutSFTP", "PublishKafka", "LogAttribute", "LogMessage"}, x.family())
	})
}

// lines tells that a source has lines of text, and returns the setting for those that something behind it reads as JSON.
func (w *way) lines(p *processor) string {
	w.byLine, w.line = true, !slices.ContainsFunc(p.consumers(), (*processor).parses)
	if w.line {
		return ""
	}
	return ", format: json"
}

// walk adds the steps behind a processor and returns the sinks.
func (n *nifi) walk(p *processor, w *way) (sinks []outlet) {
	for range len(n.all) + 1 {
		out := n.onward(p, w)
		if p.kind == "RouteOnAttribute" || p.kind == "QueryRecord" && len(p.own()) > 1 {
			if next, one := n.route(p, w, out, &sinks); !one {
				return sinks
			} else if p = next; p == nil {
				return nil
			}
		} else {
			var to []*processor
			for _, r := range slices.Sorted(maps.Keys(out)) {
				for _, x := range out[r] {
					if !slices.Contains(to, x) {
						to = append(to, x)
					}
				}
			}
			switch {
			case len(to) == 0 && !known(p.kind):
				return nil
			case len(to) == 0:
				n.fault(p.at, "%s leads nowhere: connect it with a processor that writes, such as PublishKafka, PutFile or InvokeHTTP", p.name)
				return nil
			case len(to) > 1:
				for _, x := range to {
					sinks = append(sinks, n.end(x, w, &sinks))
				}
				return sinks
			}
			p = to[0]
		}
		if s := n.sink(p, w); s.text != "" {
			if !p.onlyLogs() && p.logs() {
				continue // the records pass through it
			}
			n.close(p, w)
			return []outlet{s}
		}
		n.step(p, w) // goes on after a fault, to name all
	}
	n.fault(p.at, "%s is part of a circle", p.name)
	return nil
}

// close accounts for the connections of a processor that became a sink.
func (n *nifi) close(p *processor, w *way) {
	out := n.onward(p, w)
	for _, r := range slices.Sorted(maps.Keys(out)) {
		n.omit(p, r, out[r])
	}
}

// end returns a sink behind a fork.
func (n *nifi) end(p *processor, w *way, others *[]outlet) outlet {
	s := n.sink(p, w)
	if s.text == "" && !known(p.kind) {
		p.unlike()
	} else if s.text == "" {
		n.fault(p.at, "%s stands behind a fork: there only processors that write may follow, so give it a flow of its own", p.name)
	} else {
		n.close(p, w)
	}
	for _, o := range *others {
		if o.name == s.name {
			s.name = fmt.Sprint(s.name, "-", len(*others)+1)
		}
	}
	return s
}

// route reads conditions. one tells that there is one way on.
func (n *nifi) route(p *processor, w *way, out map[string][]*processor, sinks *[]outlet) (next *processor, one bool) {
	joined := "" // what stands between conditions that lead the same way
	switch s := p.text("Route to Property name", "Routing Strategy"); {
	case s == "Route to Property name":
	case strings.HasSuffix(s, "if all match"):
		joined = " and "
	case strings.HasSuffix(s, "if any matches"):
		joined = " or "
	default:
		p.fault("Routing Strategy", "%s is not to be had", s)
		return nil, true
	}
	conditions := map[string]string{}
	names := p.own()
	for _, name := range names {
		if p.kind == "QueryRecord" {
			var columns string
			if conditions[name], columns = n.query(p, name); columns != "*" {
				p.fault(name, "it chooses columns, and other queries stand beside it: these choose rows alone, SELECT * FROM FLOWFILE WHERE ...")
			}
		} else {
			conditions[name] = n.expression(p, name, w)
		}
	}
	if joined != "" {
		var all []string
		for _, name := range names {
			all = append(all, "("+conditions[name]+")")
		}
		names, conditions = []string{"matched"}, map[string]string{"matched": strings.Join(all, joined)}
	}
	const unmatched = "unmatched"
	var none []string
	whole := true // each condition leads somewhere
	for _, name := range names {
		none = append(none, "not coalesce("+conditions[name]+", false)")
		whole = whole && len(out[name]) > 0
	}
	conditions[unmatched] = cmp.Or(strings.Join(none, " and "), "true")
	for name := range out {
		if conditions[name] == "" {
			p.fault("", "its relationship %s has no condition with this routing strategy", name)
		}
	}
	var ways []string // a condition for each processor, the rest last
	var to []*processor
	for _, name := range append(names, unmatched) {
		for _, x := range out[name] {
			ways, to = append(ways, quoted(conditions[name])), append(to, x)
		}
	}
	switch {
	case len(ways) == 0:
		n.fault(p.at, "%s leads nowhere", p.name)
		return nil, true
	case len(ways) == 1:
		w.steps = append(w.steps, "where: "+ways[0])
		return to[0], true
	case whole && len(out[unmatched]) == 1:
		ways[len(ways)-1] = "otherwise"
	}
	for i, x := range to {
		s := n.end(x, w, sinks)
		*sinks = append(*sinks, s)
		ways[i] = s.name + ": " + ways[i]
	}
	routes := "{" + strings.Join(ways, ", ") + "}"
	if len(ways) > 2 || len(out[unmatched]) == 0 || !whole {
		routes = "{all: " + routes + "}" // a record goes wherever a condition is true
	}
	w.steps = append(w.steps, "route: "+routes)
	return nil, false
}

// step adds what a processor does.
func (n *nifi) step(p *processor, w *way) {
	p.reached = true
	switch p.kind {
	case "RouteOnAttribute": // walk looks where it leads
	case "EvaluateJsonPath":
		n.evaluate(p, w)
	case "UpdateAttribute":
		n.update(p, w)
	case "SplitJson":
		n.split(p, w)
	case "SplitText":
		if !w.byLine {
			p.fault("", "only files, logs, commands and sockets are split into lines: a flow keeps each message of this source whole")
		}
		w.unsplit, w.single = nil, true
	case "SplitRecord", "ConvertRecord":
		n.records(p, w)
	case "ReplaceText":
		n.replace(p, w)
	case "MergeContent", "MergeRecord":
		n.note(p.at, "%s is left out: sinks write the rows of a checkpoint together", p.name)
		for _, name := range []string{"Demarcator File", "Demarcator"} {
			if between := p.text("", name); between != "" && between != "\n" {
				p.fault(name, "only a line break can be translated: a flow writes one record per line")
			}
		}
		w.unsplit = p
		if p.kind == "MergeRecord" {
			n.records(p, w)
		}
	case "QueryRecord":
		n.records(p, w)
		names := p.own()
		if len(names) > 1 {
			break // walk looks where it leads
		}
		if len(names) == 0 {
			p.fault("", "it has no query")
			break
		}
		condition, columns := n.query(p, names[0])
		if condition != "true" {
			w.steps = append(w.steps, "where: "+quoted(condition))
		}
		if columns != "*" {
			n.columns(p, names[0], standardSQL, columns, w)
		}
	case "JoltTransformJSON":
		n.jolt(p, w)
	default:
		if !known(p.kind) {
			p.unlike()
		} else {
			p.fault("", "%s brings something in, and stands behind something else", p.kind)
		}
	}
}

// known tells whether there is something like a processor.
func known(kind string) bool {
	kind, _, _ = strings.Cut(kind, "_")
	_, ok := rulesOf[kind]
	return ok
}
