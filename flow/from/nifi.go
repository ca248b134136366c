package from

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
)

// A nifi is a flow definition: what NiFi downloads of a process group, without its groups.
type nifi struct {
	reader
	all        []*processor
	by         map[string]*processor
	services   map[string]*processor // controller services
	outside    map[string]string     // names of those that are not in the file
	parameters map[string]string     // and variables, as properties name them
	settings   map[string]string
	servers    map[string]string
}

// A processor is one, or a port or funnel that passes on what comes.
type processor struct {
	n     *nifi
	name  string
	kind  string // the last part of its type; "": it passes on
	at    spot
	every string   // how often it runs
	cron  bool     // every says at which times
	off   bool     // NiFi does not run it
	ends  []string // relationships whose records are dropped
	props map[string]*yaml.Node
	known map[string]bool
	mine  []string                // properties that users name, when they were asked for
	out   map[string][]*processor // by relationship
	in    int
}

// A spot is where something stands: NiFi writes a definition as one line.
type spot struct{ line, column int }

func spotOf(n *yaml.Node) spot { return spot{n.Line, n.Column} }

func (n *nifi) fault(at spot, format string, args ...any) {
	n.reader.fault(at.line, format, args...)
	n.faults[len(n.faults)-1].Column = at.column
}

func (n *nifi) note(at spot, format string, args ...any) {
	n.reader.note(at.line, format, args...)
	n.notes[len(n.notes)-1].Column = at.column
}

// strange is a note that is told beside faults, too.
func (n *nifi) strange(at spot, format string, args ...any) {
	n.note(at, format, args...)
	n.odd = append(n.odd, n.notes[len(n.notes)-1])
}

// NiFi makes a flow of each processor of a NiFi flow definition that brings something in.
func NiFi(file string, text []byte) (*Result, error) {
	n := &nifi{reader: reader{file: file}, by: map[string]*processor{}, services: map[string]*processor{}, outside: map[string]string{}, parameters: map[string]string{}, settings: map[string]string{}, servers: map[string]string{}}
	if packed, err := gzip.NewReader(bytes.NewReader(text)); err == nil { // conf/flow.json.gz
		if text, err = unpack(packed); err != nil {
			n.fault(spot{1, 1}, "the file cannot be unpacked: %v", err)
			return n.result(nil, nil)
		}
	}
	r := yamlfile.Reader{File: file} // JSON is YAML
	root := r.Parse(characters(text), "the file is no flow definition: NiFi's menu of a process group has Download flow definition")
	if root == nil {
		return nil, r.Result()
	}
	contents := member(root, "flowContents")
	if contents == nil { // what the server keeps
		contents = member(root, "rootGroup")
	}
	if contents == nil {
		n.fault(spot{1, 1}, "the file has no flowContents: NiFi's menu of a process group has Download flow definition")
		return n.result(nil, nil)
	}
	contexts := list(root, "parameterContexts")
	for _, context := range yamlfile.Pairs(member(root, "parameterContexts")) {
		contexts = append(contexts, context)
	}
	for _, context := range contexts {
		for _, p := range list(context, "parameters") {
			n.parameters["#{"+textOf(p, "name")+"}"] = textOf(p, "value")
		}
	}
	for id, s := range yamlfile.Pairs(member(root, "externalControllerServices")) {
		n.outside[id.Value] = textOf(s, "name")
	}
	n.serve(root)
	n.group(contents)
	n.connect(contents)
	var flows []Flow
	for _, p := range n.all {
		if p.off {
			n.strange(p.at, "%s is disabled and left out", p.name)
		} else if p.kind != "" && p.in == 0 {
			if f, ok := n.flow(p); ok {
				flows = append(flows, f)
			}
		}
	}
	if len(flows) == 0 && len(n.faults) == 0 {
		n.fault(spot{1, 1}, "the definition has no processor that brings something in")
	}
	for _, p := range n.all {
		if p.kind != "" && !p.off && !known(p.kind) { // also behind something that has a fault
			p.unlike()
		}
		p.rest()
	}
	for _, s := range n.services {
		s.rest()
	}
	return n.result(flows, n.settings)
}

var pair = regexp.MustCompile(`\\\\|\\u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}`)

// characters writes those that JSON has as two escapes: YAML does not know that.
func characters(text []byte) []byte {
	return pair.ReplaceAllFunc(text, func(escapes []byte) []byte {
		var one string
		if len(escapes) == 2 || json.Unmarshal(slices.Concat([]byte{'"'}, escapes, []byte{'"'}), &one) != nil {
			return escapes
		}
		return []byte(one)
	})
}

func member(n *yaml.Node, name string) *yaml.Node {
	for key, value := range yamlfile.Pairs(n) {
		if key.Value == name {
			return value
		}
	}
	return nil
}

func list(n *yaml.Node, name string) []*yaml.Node {
	if m := member(n, name); m != nil && m.Kind == yaml.SequenceNode {
		return m.Content
	}
	return nil
}

func textOf(n *yaml.Node, name string) string {
	if m := member(n, name); m != nil && m.Kind == yaml.ScalarNode && m.Tag != "!!null" {
		return m.Value
	}
	return ""
}

// add reads a processor, a service or a port.
func (n *nifi) add(x *yaml.Node, kind string) *processor {
	p := &processor{n: n, name: textOf(x, "name"), kind: kind[strings.LastIndex(kind, ".")+1:], at: spotOf(x), every: textOf(x, "schedulingPeriod"), cron: textOf(x, "schedulingStrategy") == "CRON_DRIVEN", off: textOf(x, "scheduledState") == "DISABLED", props: map[string]*yaml.Node{}, known: map[string]bool{}, out: map[string][]*processor{}}
	for key, value := range yamlfile.Pairs(member(x, "properties")) {
		if value.Tag != "!!null" {
			p.props[key.Value] = value
		}
	}
	for _, r := range list(x, "autoTerminatedRelationships") {
		p.ends = append(p.ends, r.Value)
	}
	return p
}

// serve takes the services of a group, or of the whole server.
func (n *nifi) serve(g *yaml.Node) {
	for _, x := range list(g, "controllerServices") {
		n.services[textOf(x, "identifier")] = n.add(x, textOf(x, "type"))
	}
}

// group takes what a group has, and what the groups within have.
func (n *nifi) group(g *yaml.Node) {
	n.serve(g)
	for key, value := range yamlfile.Pairs(member(g, "variables")) {
		n.parameters["${"+key.Value+"}"] = value.Value
	}
	for _, x := range list(g, "processors") {
		p := n.add(x, textOf(x, "type"))
		n.all, n.by[textOf(x, "identifier")] = append(n.all, p), p
	}
	for _, passes := range []string{"inputPorts", "outputPorts", "funnels"} {
		for _, x := range list(g, passes) {
			p := n.add(x, "")
			n.all, n.by[textOf(x, "identifier")] = append(n.all, p), p
		}
	}
	for _, x := range list(g, "remoteProcessGroups") {
		n.fault(spotOf(x), "a remote process group is not to be had: let a Kafka topic be between the two")
	}
	for _, x := range list(g, "processGroups") {
		n.group(x)
	}
}

func (n *nifi) connect(g *yaml.Node) {
	for _, c := range list(g, "connections") {
		from, to := n.by[textOf(member(c, "source"), "id")], n.by[textOf(member(c, "destination"), "id")]
		if from == nil || to == nil {
			n.fault(spotOf(c), "the connection leads to something that is not in the file")
			continue
		}
		if age := textOf(c, "flowFileExpiration"); age != "" && !strings.HasPrefix(age, "0 ") {
			n.note(spotOf(c), "the connection from %s to %s drops what waits for %s: here it waits until it is written", from.name, to.name, age)
		}
		for _, x := range list(c, "prioritizers") {
			n.note(spotOf(x), "the connection from %s to %s has an order, %s: records keep theirs", from.name, to.name, x.Value[strings.LastIndex(x.Value, ".")+1:])
		}
		relations := list(c, "selectedRelationships")
		if len(relations) == 0 {
			relations = []*yaml.Node{{Value: "success"}}
		}
		for _, r := range relations {
			from.out[r.Value] = append(from.out[r.Value], to)
		}
		if from != to {
			to.in++
		}
	}
	for _, x := range list(g, "processGroups") {
		n.connect(x)
	}
}

// text returns a property under the first of its names that it has, with the values of parameters.
func (p *processor) text(def string, names ...string) string {
	for _, name := range names {
		p.known[name] = true
	}
	for _, name := range names {
		if v := p.props[name]; v != nil {
			text := v.Value
			for key, value := range p.n.parameters {
				text = strings.ReplaceAll(text, key, value)
			}
			if ref := parameter.FindString(text); ref != "" {
				p.fault(name, "the file has no parameter %s", ref)
			}
			return text
		}
	}
	return def
}

var parameter = regexp.MustCompile(`#\{[^}]*\}`)

// word is a property that has no spaces around it, whatever was typed.
func (p *processor) word(names ...string) string { return strings.TrimSpace(p.text("", names...)) }

// need is a word without which NiFi would not start the processor.
func (p *processor) need(names ...string) string {
	text := p.word(names...)
	if text == "" {
		p.fault(p.has(names...), "it is missing")
	}
	return text
}

func (p *processor) spotOf(names ...string) spot {
	for _, name := range names {
		if v := p.props[name]; v != nil {
			return spotOf(v)
		}
	}
	return p.at
}

func (p *processor) fault(name, format string, args ...any) {
	at := p.name
	if name != "" {
		at += ", " + name
	}
	p.n.fault(p.spotOf(name), "%s: %s", at, fmt.Sprintf(format, args...))
}

// idle are properties that mean nothing here. Those that somebody has set are noted.
func (p *processor) idle(names ...string) {
	for _, name := range names {
		if v := p.props[name]; v != nil && !p.known[name] && !untouched(name, v.Value) {
			p.n.note(spotOf(v), "%s, %s = %s means nothing here", p.name, name, v.Value)
		}
		p.known[name] = true
	}
}

// seen are properties of which nothing needs to be said.
func (p *processor) seen(names ...string) {
	for _, name := range names {
		p.known[name] = true
	}
}

// unlike says that there is nothing like a processor.
func (p *processor) unlike() {
	p.fault("", "weir has no counterpart of %s", p.kind)
	p.seen(slices.Collect(maps.Keys(p.props))...)
}

// own returns the properties that users name, by line.
func (p *processor) own() []string {
	if p.mine == nil {
		p.mine = p.unread()
	}
	return p.mine
}

// unread returns the properties that nothing asked for, by line.
func (p *processor) unread() (names []string) {
	for name := range p.props {
		if !p.known[name] {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(p.props[a].Line-p.props[b].Line, p.props[a].Column-p.props[b].Column)
	})
	p.seen(names...)
	return names
}

// rest notes the properties that nothing asked for.
func (p *processor) rest() {
	if p.kind == "" || len(p.known) == 0 {
		return // it passes on, or has a fault
	}
	for _, name := range p.unread() {
		p.n.strange(spotOf(p.props[name]), "%s, %s = %s has no counterpart and is passed over", p.name, name, p.props[name].Value)
	}
}

// next returns where a relationship leads, behind ports and funnels.
func (p *processor) next(relation string) (all []*processor) {
	for _, to := range p.out[relation] {
		if to.off {
			continue
		}
		if to.kind != "" {
			all = append(all, to)
			continue
		}
		for r := range to.out {
			all = append(all, to.next(r)...)
		}
	}
	return all
}

// A path is what becomes of the records of one source on their way.
type way struct {
	steps      []string
	attributes map[string]string // as expressions
	line       bool              // records are lines of text
	bodies     bool              // and each may have several
	whole      bool              // files stay as they are
	errors     string            // "": they are kept, unless NiFi drops them
	drops      []*processor      // that look into records, and drop those that they cannot use
	keeps      bool              // others do not
	left       map[string]error  // attributes that no expression makes, and why
	content    string            // the part of the record that EvaluateJsonPath left: $.items
	asks       bool              // the records are answers of a server
	items      string            // what of an answer is a record
}

func newWay() *way {
	return &way{attributes: map[string]string{}, left: map[string]error{}}
}

// flow makes one of a processor that brings something in.
func (n *nifi) flow(p *processor) (f Flow, ok bool) {
	before := len(n.faults)
	w := newWay()
	source, at := n.source(p, w)
	if at == nil {
		return f, false
	}
	if p.cron && !strings.Contains(source, ", every: ") {
		n.note(p.at, "%s runs at the times %s: a flow takes what there is at once", p.name, p.every)
	}
	sinks := n.walk(at, w)
	if len(n.faults) > before {
		return f, false
	}
	f.Name = named(p.name)
	var b strings.Builder
	if w.items != "" {
		source = strings.TrimSuffix(source, "}") + ", items: " + quoted(w.items) + "}"
	}
	fmt.Fprintf(&b, "# made of %s, from the processor %s on\nflow: %s\n", path.Base(n.file), strings.ReplaceAll(p.name, "\n", " "), f.Name)
	fmt.Fprintf(&b, "source:\n  %s\n", source)
	if len(w.steps) > 0 {
		b.WriteString("steps:\n")
	}
	for _, s := range w.steps {
		fmt.Fprintf(&b, "  - %s\n", s)
	}
	b.WriteString("sinks:\n")
	for _, s := range sinks {
		fmt.Fprintf(&b, "  %s: {%s}\n", s.name, s.text)
	}
	if !w.whole {
		fmt.Fprintf(&b, "errors: %s\n", n.errors(p, w, f.Name))
	}
	f.Text = []byte(b.String())
	return f, true
}

// errors tells where the records of a flow go that it cannot use. They are dropped only where NiFi does so.
func (n *nifi) errors(p *processor, w *way, flow string) string {
	switch {
	case w.errors != "":
		return w.errors
	case len(w.drops) > 0 && !w.keeps:
		for _, d := range w.drops {
			n.note(d.at, "%s: what it cannot use is dropped, as NiFi does where the relationship failure ends: errors in the flow can name a place that keeps it", d.name)
		}
		return "drop"
	}
	kept := "refused/" + flow
	if !w.line && !strings.HasPrefix(p.kind, "QueryDatabaseTable") {
		n.note(p.at, "%s: records that the flow cannot use, such as what is no JSON object, go to the table %s of the lake with the reason: weir errors lists them", p.name, kept)
	}
	return "{delta: " + quoted(kept) + "}"
}
