package from

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
)

// evaluate translates EvaluateJsonPath.
func (n *nifi) evaluate(p *processor, w *way) {
	d := p.text("flowfile-content", "Destination")
	skips := p.text("ignore", "Path Not Found Behavior") == "skip"
	names := p.own()
	if d != "flowfile-attribute" {
		if next := p.next("matched"); len(names) == 1 && len(next) == 1 && next[0].kind == "SplitJson" {
			w.content = p.word(names[0])
			return
		}
		p.fault("Destination", "%s is not to be had: take flowfile-attribute, or SplitJson for a part of the record", d)
		return
	}
	for _, name := range names {
		value := "cast(optional(" + n.jsonPath(p, name) + ") as string)"
		if old, ok := w.attributes[name]; skips && ok {
			value = "coalesce(" + value + ", " + old + ")"
		} else if !skips {
			value = "coalesce(" + value + ", '')" // what is missing is an empty text
		}
		w.attributes[name] = value
	}
}

// update translates UpdateAttribute. All its expressions see the attributes that the FlowFile had before.
func (n *nifi) update(p *processor, w *way) {
	if p.rules {
		p.fault("", "its advanced rules cannot be translated: write them as properties with ifElse")
	}
	deleted := p.word("Delete Attributes Expression")
	before := *w
	before.attributes, before.left = maps.Clone(w.attributes), maps.Clone(w.left)
	for _, name := range p.own() {
		x := language{text: p.text("", name), way: &before}
		value, err := x.all()
		if err == nil {
			w.attributes[name] = value
		} else { // a fault where it is used
			delete(w.attributes, name)
			w.left[name] = err
		}
		switch {
		case name == "filename" && w.whole:
			p.fault(name, "a flow copies files under their own names and cannot rename them")
		case name == "filename":
			n.note(p.spotOf(name), "%s, filename has no effect in a flow: a sink names its own files", p.name)
		}
	}
	e, err := regexp.Compile("^(?:" + deleted + ")$")
	for name := range w.attributes {
		if err != nil || e.MatchString(name) { // a fault where it is used
			delete(w.attributes, name)
			w.left[name] = fmt.Errorf("%s may delete it", p.name)
		}
	}
}

// splitPath matches the paths that NiFi's JsonPath library and RFC 9535 read alike.
var splitPath = regexp.MustCompile(`^\$(\.\w+|\.\*|\[\*\]|\[\d+\]|\['[^'\\]*'\])*$`)

// split translates SplitJson.
func (n *nifi) split(p *processor, w *way) {
	path := p.need("JsonPath Expression")
	if w.content != "" {
		path, w.content = w.content+strings.TrimPrefix(path, "$"), ""
	}
	path = strings.ReplaceAll(path, ".[", "[")
	if !splitPath.MatchString(path) {
		p.fault("JsonPath Expression", "%s: want names, indexes and wildcards only, such as $.orders[*].items[*]", path)
	}
	if !strings.Contains(path, "*") { // with a wildcard, NiFi splits the list of matches
		path += "[*]"
	}
	path = strings.ReplaceAll(path, ".*", "[*]")
	steps := w.steps
	w.reshape(p, "each: "+quoted(path))
	if w.asks && w.items == "" && len(steps) == 0 {
		w.items, w.steps = path, nil
	}
}

// replace translates ReplaceText.
func (n *nifi) replace(p *processor, w *way) {
	if !w.line || p.text("Regex Replace", "Replacement Strategy") != "Regex Replace" {
		p.fault("Replacement Strategy", "only the text of lines, as TailFile has them, can be replaced, by a regular expression: a step select makes new records of others")
	}
	if p.text("Line-by-Line", "Evaluation Mode") != "Line-by-Line" && w.line && !w.single {
		p.fault("Evaluation Mode", "only Line-by-Line can be translated, because a flow sees one line at a time")
	}
	replacement := p.text("$1", "Replacement Value")
	if strings.Contains(replacement, "${") {
		p.fault("Replacement Value", "%s uses the Expression Language, and a flow needs a fixed value here", replacement)
	}
	search := p.expression("(?s)(^.*$)", "Regular Expression", "Search Value")
	w.reshape(p, "select: {line: "+quoted(fmt.Sprintf("regexp_replace(line, %s, %s)", literal(search), literal(replacement)))+"}")
}

// expression returns a property that is a regular expression.
func (p *processor) expression(def string, names ...string) string {
	text := p.text(def, names...)
	if strings.Contains(text, "${") {
		p.word(names...) // refuses it
	} else if err := expressed(text); err != nil {
		p.fault(p.has(names...), "%v", err)
	}
	return text
}

// records checks the services by which a processor reads and writes records. A flow has JSON all the way.
func (n *nifi) records(p *processor, w *way) {
	reader := "JsonTreeReader"
	if w.avro != nil {
		reader = "AvroReader"
	}
	n.recordService(p, reader, "record-reader", "Record Reader")
	if n.recordService(p, "JsonRecordSetWriter", "record-writer", "qdbtr-record-writer", "Record Writer") {
		w.avro = nil
	}
}

// recordService checks a reader or a writer, and reports whether the processor has one.
func (n *nifi) recordService(p *processor, kind string, names ...string) bool {
	id := p.text("", names...)
	if id == "" || p.service([]string{kind}, names...) != nil {
		return id != ""
	}
	name := p.has(names...)
	if format := strings.ToLower(kind[:len("Json")]); !strings.Contains(strings.ToLower(n.outside[id]), format) {
		p.fault(name, "the service is not in the file, and only a %s can be translated: download the definition with its external services", kind)
	} else {
		n.note(p.spotOf(name), "%s, %s: %s is not in the file: it is taken for a %s without a schema of its own", p.name, name, n.outside[id], kind)
	}
	return true
}
