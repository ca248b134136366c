package from

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// evaluate translates EvaluateJsonPath.
func (n *nifi) evaluate(p *processor, w *way) {
	skips := p.text("ignore", "Path Not Found Behavior") == "skip"
	w.needObject(p)
	if !p.setsAttributes() {
		n.evaluateContent(p, w)
		return
	}
	for _, name := range p.own() {
		value := "cast(optional(" + n.jsonPath(p, name, w) + ") as string)"
		if old, ok := w.attributes[name]; skips && ok {
			value = "coalesce(" + value + ", " + old + ")"
		} else if !skips {
			value = "coalesce(" + value + ", '')" // what is missing is an empty text
		}
		w.attributes[name] = value
	}
}

// update translates UpdateAttribute.
func (n *nifi) update(p *processor, w *way) {
	if p.rules {
		p.fault("", "its advanced rules cannot be translated: write them as properties with ifElse")
	}
	deleted := p.word("Delete Attributes Expression")
	n.setAttributes(p, w)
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
	if column.MatchString(path) {
		path = "$." + path
	}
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
	switch {
	case w.array && path == "$[*]": // the rows are its elements already
	case w.text != "":
		w.needObject(p)
		item := w.newColumn("item")
		w.add("each: {" + item + ": " + quoted("$."+w.json()+strings.TrimPrefix(path, "$")) + "}")
		w.setText("coalesce(cast(" + item + " as string), '')")
		w.parsed, w.bodies = item, true
	case w.asks && w.atSource():
		w.late = ", items: " + quoted(path)
		w.reshape(p, "")
	case w.files && w.atSource() && path == "$[*]":
		w.late = ", format: json_array"
		n.note(p.at, "%s: each file is read as one JSON array, not by lines: any other file is a bad record", p.name)
		w.reshape(p, "")
	default:
		w.needObject(p)
		w.reshape(p, "each: "+quoted(path))
	}
	w.array, w.files, w.grouped, w.unsplit = false, false, nil, nil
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

// setAttributes translates the properties that users name. All see the attributes that the FlowFile had before.
func (n *nifi) setAttributes(p *processor, w *way) {
	before := w.fork()
	for _, name := range p.own() {
		x := language{text: p.text("", name), way: before}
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
}

// setsAttributes reports whether EvaluateJsonPath keeps the content.
func (p *processor) setsAttributes() bool { return p.text("", "Destination") == "flowfile-attribute" }

func (p *processor) feedsSplit() bool {
	next := p.next("matched")
	return len(next) == 1 && next[0].kind == "SplitJson"
}

// evaluateContent translates EvaluateJsonPath that replaces the content.
func (n *nifi) evaluateContent(p *processor, w *way) {
	switch names := p.own(); {
	case len(names) != 1:
		p.fault("Destination", "flowfile-content takes exactly one path")
	case p.feedsSplit():
		w.content = p.word(names[0])
	default:
		w.setText(w.store("text", "coalesce(cast("+n.jsonPath(p, names[0], w)+" as string), '')"))
		w.bodies, w.keeps = true, w.keeps || !slices.Contains(p.ends, "unmatched")
	}
}

// route translates RouteOnAttribute.
func (n *nifi) route(p *processor, w *way) map[string]string {
	strategy := p.text("Route to Property name", "Routing Strategy")
	conditions := map[string]string{}
	var all []string
	for _, name := range p.own() {
		conditions[name] = n.expression(p, name, w)
		all = append(all, "("+conditions[name]+")")
	}
	switch {
	case strategy == "Route to Property name":
	case strings.HasSuffix(strategy, "if all match"):
		conditions = map[string]string{"matched": strings.Join(all, " and ")}
	case strings.HasSuffix(strategy, "if any matches"):
		conditions = map[string]string{"matched": strings.Join(all, " or ")}
	default:
		p.fault("Routing Strategy", "%s is not to be had", strategy)
	}
	return withUnmatched(conditions)
}

// withUnmatched adds the condition of the rows that meet no other.
func withUnmatched(conditions map[string]string) map[string]string {
	var none []string
	for _, name := range slices.Sorted(maps.Keys(conditions)) {
		none = append(none, "not coalesce("+conditions[name]+", false)")
	}
	conditions["unmatched"] = cmp.Or(strings.Join(none, " and "), "true")
	return conditions
}

// textStep is step for the processors of attributes, text and JSON.
func (n *nifi) textStep(p *processor, w *way) map[string]string {
	switch p.kind {
	case "RouteOnAttribute":
		return n.route(p, w)
	case "RouteOnContent":
		return n.routeContent(p, w)
	case "ExtractText":
		return n.extract(p, w)
	case "EvaluateJsonPath":
		n.evaluate(p, w)
	case "UpdateAttribute":
		n.update(p, w)
	case "AttributesToJSON":
		n.attributesToJSON(p, w)
	case "SplitJson":
		n.split(p, w)
	case "ReplaceText":
		n.replace(p, w)
	case "JoltTransformJSON":
		n.jolt(p, w)
	default:
		return n.recordStep(p, w)
	}
	return nil
}
