package from

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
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
	pools    map[string]string // the names of database connections, by the IDs of their services
	secrets  map[string]secretOwner

	flows  []Flow
	drafts []string // the names of flows with placeholders
	placed int      // how many faults have their placeholder
}

// A processor is one, or a port or funnel that passes on what comes.
type processor struct {
	n         *nifi
	name      string
	kind      string // the last part of its type; "": it passes on
	at        spot
	every     string   // how often it runs
	cron      bool     // every says at which times
	idle      bool     // it is disabled, and translated for a draft nevertheless
	off       bool     // NiFi does not run it
	ends      []string // relationships whose records are dropped
	props     map[string]*yaml.Node
	known     map[string]bool
	mine      []string                // properties that users name, when they were asked for
	out       map[string][]*processor // by relationship
	in        int
	scope     scope
	major     string       // the major version of its NiFi bundle, if the file has it
	sensitive []string     // properties whose values NiFi may have withheld
	passesOn  string       // the relationship by which a flow passes on its unchanged input, or ""
	place     *processor   // of a queue: the port, funnel or disabled processor before which it stands
	uses      []*processor // the services that were translated with it

	rules string // its annotation data, in which UpdateAttribute has its advanced rules

	foreign bool // nothing of it could be translated, so its properties are of no interest
	exit    bool // it is an output port
	reached bool // a flow includes it
	answers bool // it is a HandleHttpResponse that became options of the source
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

// maxComponents limits the processors, ports and funnels of a file.
const maxComponents = 2000

// NiFi makes a flow of each source processor. The file is a flow definition, a registry snapshot or
// an XML template. If it can be read but not translated completely, the error is a *DraftError.
func NiFi(file string, text []byte) (*Result, error) {
	n := &nifi{reader: reader{file: file}, by: map[string]*processor{}, services: map[string]*processor{}, outside: map[string]string{}, settings: map[string]string{}, servers: map[string]string{}, pools: map[string]string{}, secrets: map[string]secretOwner{}}
	root, err := n.parse(text)
	if err != nil {
		return nil, err
	}
	contents := cmp.Or(member(root, "flowContents"), member(root, "rootGroup"))
	if contents == nil {
		return nil, n.unreadable("the file has no flowContents: NiFi's menu of a process group has Download flow definition")
	}
	for id, s := range yamlfile.Pairs(member(root, "externalControllerServices")) {
		n.outside[id.Value] = textOf(s, "name")
	}
	n.serve(root, rootScope(root))
	n.group(contents, rootScope(root))
	n.connect(contents)
	if len(n.all) > maxComponents {
		return nil, n.unreadable("the file has more than %d components, which is the limit: download one process group at a time", maxComponents)
	}
	n.enableIfIdle()
	n.addQueues()
	n.findCopies()
	n.translate()
	if n.flows == nil {
		return nil, n.unreadable("the definition has no source processor")
	}
	n.faults, n.notes = distinct(n.faults), distinct(n.notes)
	made, err := n.result(n.flows, n.settings)
	if faults, ok := errors.AsType[yamlfile.Faults](err); ok {
		return nil, &DraftError{faults, &Result{Flows: n.flows, Settings: n.settings, Notes: n.notes}, n.drafts}
	}
	return made, err
}

func (n *nifi) unreadable(format string, args ...any) error {
	n.fault(spot{1, 1}, format, args...)
	_, err := n.result(nil, nil)
	return err
}

// parse returns the definition in a file of any of the formats.
func (n *nifi) parse(text []byte) (*yaml.Node, error) {
	if packed, err := gzip.NewReader(bytes.NewReader(text)); err == nil { // conf/flow.json.gz
		if text, err = unpack(packed); err != nil {
			return nil, n.unreadable("the file cannot be unpacked: %v", err)
		}
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("<")) {
		root, err := readTemplate(text)
		if err != nil {
			return nil, n.unreadable("the file is not a NiFi template: %v", err)
		}
		return root, nil
	}
	r := yamlfile.Reader{File: n.file} // JSON is YAML
	root := r.Parse(characters(text), "the file is not a flow definition: NiFi's menu of a process group has Download flow definition")
	if root == nil {
		return nil, r.Result()
	}
	for _, envelope := range []string{"content", "flowSnapshot", "snapshot", "versionedFlowSnapshot"} { // of registries
		root = cmp.Or(member(root, envelope), root)
	}
	if textOf(root, "componentType") == "PROCESS_GROUP" { // an old snapshot has only the group
		root = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Value: "flowContents"}, root}}
	}
	return root, nil
}

// enableIfIdle lets a file whose sources are all disabled yield drafts.
func (n *nifi) enableIfIdle() {
	if slices.ContainsFunc(n.all, func(p *processor) bool { return p.kind != "" && p.in == 0 && !p.off }) {
		return
	}
	for _, p := range n.all {
		p.idle, p.off = p.off, false
	}
}

// translate makes a flow for each source, and then drafts of the processors that none of those reaches.
func (n *nifi) translate() {
	fed := map[*processor]bool{}
	for _, p := range n.all {
		if p.off {
			n.strange(p.at, "%s is disabled and left out", p.name)
			p.leaveOut()
		} else if p.kind != "" && p.in == 0 {
			n.flow(p)
		}
		for r := range p.out {
			for _, to := range p.next(r) {
				fed[to] = fed[to] || p.kind != "" && to != p
			}
		}
	}
	for _, inCycle := range []bool{false, true} {
		for _, p := range n.all {
			switch {
			case p.kind == "" || p.off || p.reached || fed[p] != inCycle:
			case !p.leftOut:
				n.flow(p)
			case !p.logs():
				n.note(p.at, "%s gets no records and is left out", p.name)
			}
		}
	}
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
	p.scope, p.rules = in, textOf(x, "annotationData")
	for key, value := range yamlfile.Pairs(member(x, "properties")) {
		if value.Tag != "!!null" {
			p.props[key.Value] = value
		}
	}
	p.major, _, _ = strings.Cut(textOf(member(x, "bundle"), "version"), ".")
	for key, descriptor := range yamlfile.Pairs(member(x, "propertyDescriptors")) {
		if textOf(descriptor, "sensitive") == "true" {
			p.sensitive = append(p.sensitive, key.Value)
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
			p.kind = "a processor without a type"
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
	for _, x := range list(g, "processGroups") {
		n.group(x, in)
	}
}

// endOf returns the source or the destination of a connection. One that the file lacks gets a placeholder.
func (n *nifi) endOf(connection *yaml.Node, side string) *processor {
	end := cmp.Or(member(connection, side), connection)
	id := textOf(end, "id")
	if n.by[id] == nil {
		kind := "a component that is not in the file"
		if strings.HasPrefix(textOf(end, "type"), "REMOTE") {
			kind = "a remote process group: connect the two through a Kafka topic"
		}
		p := n.add(end, kind, scope{})
		p.name = cmp.Or(p.name, "Port")
		n.all, n.by[id] = append(n.all, p), p
	}
	return n.by[id]
}

func (n *nifi) connect(g *yaml.Node) {
	for _, c := range list(g, "connections") {
		from, to := n.endOf(c, "source"), n.endOf(c, "destination")
		if age := textOf(c, "flowFileExpiration"); age != "" && !strings.HasPrefix(age, "0 ") {
			n.note(spotOf(c), "the connection from %s to %s expires FlowFiles after %s: in a flow, records do not expire", from.name, to.name, age)
		}
		for _, x := range list(c, "prioritizers") {
			n.note(spotOf(x), "the connection from %s to %s has the prioritizer %s: a flow keeps the order of arrival", from.name, to.name, x.Value[strings.LastIndex(x.Value, ".")+1:])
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
	if !slices.Contains(p.uses, s) {
		p.uses = append(p.uses, s)
	}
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

// unlike says that there is nothing like a processor, at least in its position.
func (p *processor) unlike() {
	p.foreign = true
	if known(p.kind) {
		p.fault("", "%s cannot be translated in this position", p.kind)
	} else {
		p.fault("", "weir has no counterpart of %s", p.kind)
	}
}

// check accounts for what the translation of a processor and its services did not read.
func (p *processor) check() {
	if p.idle {
		p.fault("", "it is disabled in NiFi: decide whether the flow should have it")
	}
	if p.foreign {
		p.foreign = false // on another way it may be translated
		return
	}
	p.checkProperties()
	p.checkSchedule()
	for _, s := range p.uses {
		s.checkProperties()
	}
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

// has returns the name under which a property is given.
func (p *processor) has(names ...string) string {
	for _, name := range names {
		if p.props[name] != nil {
			return name
		}
	}
	return names[0]
}
