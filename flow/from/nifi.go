package from

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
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
	all      []*processor
	by       map[string]*processor
	services map[string]*processor // controller services
	outside  map[string]string     // names of those that are not in the file
	settings map[string]string
	servers  map[string]string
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
	scope scope

	exit    bool // it is an output port
	rules   bool // it has the advanced rules of UpdateAttribute
	reached bool // a flow includes it
	leftOut bool // no flow needs it
	polled  bool // its schedule became the interval of a source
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
	n := &nifi{reader: reader{file: file}, by: map[string]*processor{}, services: map[string]*processor{}, outside: map[string]string{}, settings: map[string]string{}, servers: map[string]string{}}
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
	for id, s := range yamlfile.Pairs(member(root, "externalControllerServices")) {
		n.outside[id.Value] = textOf(s, "name")
	}
	n.serve(root, rootScope(root))
	n.group(contents, rootScope(root))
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
	if len(n.faults) == 0 {
		n.checkReached()
	}
	if len(flows) == 0 && len(n.faults) == 0 {
		n.fault(spot{1, 1}, "the definition has no processor that brings something in")
	}
	for _, p := range n.all {
		switch {
		case p.kind == "" || p.off:
		case !known(p.kind): // also behind something that has a fault
			p.unlike()
		case p.reached:
			p.checkProperties()
			p.checkSchedule()
		}
	}
	for _, s := range n.services {
		if s.reached {
			s.checkProperties()
		}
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
func (n *nifi) add(x *yaml.Node, kind string, in scope) *processor {
	p := &processor{n: n, name: textOf(x, "name"), kind: kind[strings.LastIndex(kind, ".")+1:], at: spotOf(x), every: textOf(x, "schedulingPeriod"), cron: textOf(x, "schedulingStrategy") == "CRON_DRIVEN", off: textOf(x, "scheduledState") == "DISABLED", props: map[string]*yaml.Node{}, known: map[string]bool{}, out: map[string][]*processor{}}
	p.scope, p.rules = in, strings.Contains(textOf(x, "annotationData"), "<rules>")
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
func (n *nifi) serve(g *yaml.Node, in scope) {
	for _, x := range list(g, "controllerServices") {
		n.services[textOf(x, "identifier")] = n.add(x, textOf(x, "type"), in)
	}
}

// group takes what a group has, and what the groups within have.
func (n *nifi) group(g *yaml.Node, around scope) {
	in := around.enter(g)
	n.serve(g, in)
	for _, x := range list(g, "processors") {
		p := n.add(x, textOf(x, "type"), in)
		if p.kind == "" {
			p.fault("", "the processor has no type")
		}
		n.all, n.by[textOf(x, "identifier")] = append(n.all, p), p
	}
	for _, passes := range []string{"inputPorts", "outputPorts", "funnels"} {
		for _, x := range list(g, passes) {
			p := n.add(x, "", in)
			p.exit = passes == "outputPorts"
			n.all, n.by[textOf(x, "identifier")] = append(n.all, p), p
		}
	}
	for _, x := range list(g, "remoteProcessGroups") {
		n.fault(spotOf(x), "a remote process group is not to be had: let a Kafka topic be between the two")
	}
	for _, x := range list(g, "processGroups") {
		n.group(x, in)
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
			text, unresolved := p.scope.expand(v.Value)
			if unresolved != "" {
				p.fault(name, "the file has no value for the parameter %s in the context of this group", unresolved)
			}
			return text
		}
	}
	return def
}

// word is a property that is the same for all records. It has no spaces around it, whatever was typed.
func (p *processor) word(names ...string) string {
	text := strings.TrimSpace(p.text("", names...))
	if strings.Contains(text, "${") {
		p.fault(p.has(names...), "%s uses the Expression Language, and a flow needs a fixed value here", text)
	}
	return text
}

// service returns the controller service that a property names, or nil if the property is not set or the file does not
// have the service. It refuses a service that is not of one of the given types.
func (p *processor) service(kinds []string, names ...string) *processor {
	s := p.n.services[p.text("", names...)]
	if s == nil {
		return nil
	}
	if !slices.Contains(kinds, s.kind) {
		p.fault(p.has(names...), "%s cannot be translated here, only %s", s.kind, strings.Join(kinds, " or "))
		return s
	}
	s.reached = true
	return s
}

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

// seen are properties of which nothing needs to be said.
func (p *processor) seen(names ...string) {
	for _, name := range names {
		p.known[name] = true
	}
}

// unlike says that there is nothing like a processor.
func (p *processor) unlike() {
	p.fault("", "weir has no counterpart of %s", p.kind)
}

// own returns the properties that users name, by line.
func (p *processor) own() []string {
	if p.mine == nil {
		p.mine = slices.DeleteFunc(p.unread(), rulesOf[p.family()].listed)
		p.seen(p.mine...)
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
	return names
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

	failed   *processor      // that became the dead-letter output
	byLine   bool            // the source splits its input into lines
	single   bool            // in NiFi too, each line is a FlowFile of its own
	unsplit  *processor      // after which a FlowFile holds many records that NiFi would send as one message
	avro     *processor      // whose output is still Avro in NiFi
	computed map[string]bool // expressions that are the result of arithmetic
}

// reshape adds a step that replaces the record. An attribute is an expression over the record that it was read from, so
// only constant ones stay available.
func (w *way) reshape(p *processor, step string) {
	w.steps = append(w.steps, step)
	for name, value := range w.attributes {
		if _, ok := constant(value); !ok {
			delete(w.attributes, name)
			w.left[name] = fmt.Errorf("it was read before %s changed the record, so keep the value in the record and read it afterwards", p.name)
		}
	}
}

// noteFailures records what NiFi does with the records that a processor cannot use. A flow also rejects records that
// some processors can use, such as arrays or those without a queried field, and it must keep them.
func (w *way) noteFailures(p *processor) {
	if !p.parses() {
		return
	}
	arrays := p.kind == "SplitJson" && strings.Trim(p.text("", "JsonPath Expression"), "$.[*] ") == ""
	if (p.kind == "EvaluateJsonPath" || p.kind == "SplitJson") && !arrays && slices.Contains(p.ends, "failure") {
		w.drops = append(w.drops, p)
	} else {
		w.keeps = true
	}
}

func newWay() *way {
	return &way{attributes: map[string]string{}, left: map[string]error{}, computed: map[string]bool{}}
}

// flow makes one of a processor that brings something in.
func (n *nifi) flow(p *processor) (f Flow, ok bool) {
	before := len(n.faults)
	w := newWay()
	source, at := n.source(p, w)
	if at == nil {
		return f, false
	}
	sinks := n.walk(at, w)
	if len(n.faults) > before {
		return f, false
	}
	f.Name = n.flowName(cmp.Or(named(p.name), p.family()))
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
