package from

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/regex"
)

// coreAttributes are those that NiFi itself may set.
var coreAttributes = strings.Fields("path absolute.path filename uuid priority mime.type discard.reason alternate.identifier")

// processorAttribute matches the attributes that supported processors set by themselves.
var processorAttribute = regexp.MustCompile(`^(kafka|mqtt|http|invokehttp|restlistener|syslog|tcp|udp|file|tailfile|s3|hdfs|s?ftp|fragment|segment|merge|record|executesql|querydbtable)\.`)

// update translates UpdateAttribute.
func (n *nifi) update(p *processor, w *way) {
	const deletes = "Delete Attributes Expression"
	deleted, err := regex.CompileJava(`\A(?:` + p.word(deletes) + `)\z`)
	before := w.fork()
	n.setAttributes(p, w)
	n.applyRules(p, before, w)
	if err != nil {
		p.fault(deletes, "%v", err)
		return
	}
	names := slices.Collect(maps.Keys(w.attributes))
	if strings.HasPrefix(w.source, "kafka:") { // a Kafka sink would inherit it
		names = append(names, "kafka.key")
	}
	for _, name := range names {
		found, err := deleted.Matches(name, 1)
		if err != nil {
			p.fault(deletes, "%v", err)
			return
		}
		if found != nil {
			w.lose(name, fmt.Errorf("%s may delete it", p.name))
		}
	}
}

// lose makes an attribute a fault wherever it is used.
func (w *way) lose(name string, reason error) {
	delete(w.attributes, name)
	w.left[name] = reason
}

// earlier returns the value that an attribute keeps if a processor does not set it.
func (w *way) earlier(name string) (string, error) {
	value, err := w.attribute(name)
	if w.attributes[name] == "" && w.left[name] == nil && !slices.Contains(coreAttributes, name) && !processorAttribute.MatchString(name) {
		return "null", nil
	}
	return value, err
}

// setUnlessNull sets an attribute that keeps its earlier value where the new one is null.
func (w *way) setUnlessNull(name, value string) {
	switch old, err := w.earlier(name); {
	case err != nil:
		w.lose(name, errors.New("it may keep an earlier value that the flow lacks, so choose another name"))
	case old == "null":
		w.attributes[name] = value
	default:
		w.attributes[name] = sqlCall("coalesce", value, old)
	}
}

// setAttributes translates the properties that users name. All see the attributes that the FlowFile had before.
func (n *nifi) setAttributes(p *processor, w *way) {
	before := w.fork()
	for _, name := range p.own() {
		x := language{p.text("", name), before, p}
		value, err := x.all()
		n.setAttribute(p, w, name, value, err)
	}
}

// setAttribute sets an attribute, or records why it has no translation.
func (n *nifi) setAttribute(p *processor, w *way, name, value string, err error) {
	switch {
	case err != nil, !isVolatile(value):
	case name != "kafka.key" && !strings.Contains(p.laterText(), name): // it gets no column that nothing reads
		err = errors.New("it reads the clock or is random, so name it in the processor that uses it")
	default:
		value, err = w.evaluateOnce(p, "attribute", value)
	}
	if w.attributes[name] = value; err != nil {
		w.lose(name, err)
	}
	if name == "filename" && !w.whole {
		n.note(p.spotOf(name), "%s, filename has no effect in a flow: a sink names its own files", p.name)
	}
}

// laterText returns the properties and rules of all processors after p, in no particular order.
func (p *processor) laterText() string {
	var all strings.Builder
	for _, x := range p.consumers() {
		all.WriteString(x.rules)
		for _, value := range x.props {
			text, _ := x.scope.expand(value.Value)
			all.WriteString(text + "\n")
		}
	}
	return all.String()
}

// criteria are the advanced rules of UpdateAttribute.
type criteria struct {
	Policy string `xml:"flowFilePolicy"`
	Rules  []struct {
		Name       string       `xml:"name"`
		Conditions []string     `xml:"conditions>expression"`
		Actions    []ruleAction `xml:"actions"`
	} `xml:"rules"`
}

type ruleAction struct {
	Attribute string `xml:"attribute"`
	Value     string `xml:"value"`
}

// applyRules overrides the attributes of the FlowFiles that a rule matches. Of several rules, the last one wins, or
// each gets a copy of the FlowFile.
func (n *nifi) applyRules(p *processor, before, w *way) {
	if !strings.Contains(p.rules, "<rules>") {
		return
	}
	var c criteria
	if err := xml.Unmarshal([]byte(p.rules), &c); err != nil {
		p.fault("", "its advanced rules cannot be read: %v", err)
	}
	if strings.Contains(p.rules, "#{") {
		p.fault("", "its advanced rules use a parameter: copy that to an attribute before this processor")
	}
	var matches []string
	attributes, left := w.attributes, w.left
	w.attributes, w.left = before.attributes, before.left
	for _, r := range c.Rules { // they may add columns to w, but see the earlier attributes
		var all []string
		for _, text := range r.Conditions {
			all = append(all, n.condition(p, "", text, w))
		}
		matches = append(matches, cmp.Or(strings.Join(all, " and "), "true"))
	}
	w.attributes, w.left = attributes, left
	if c.Policy != "USE_ORIGINAL" && len(matches) > 1 {
		matches = w.cloneFor(p, matches)
	}
	for i, r := range c.Rules {
		for _, a := range append(r.Actions, ruleAction{"UpdateAttribute.matchedRule", r.Name}) {
			x := language{a.Value, before, p}
			value, err := x.all()
			old, lacking := w.earlier(a.Attribute)
			n.setAttribute(p, w, a.Attribute, sqlCall("if", matches[i], value, old), cmp.Or(err, lacking))
		}
	}
}

// cloneFor repeats each row for the conditions that it meets, at least once. It returns a condition for each copy.
func (w *way) cloneFor(p *processor, conditions []string) (copies []string) {
	for _, name := range p.own() {
		if strings.HasPrefix(w.attributes[name], "_attribute") {
			p.fault(name, "each clone would need its own value: set it in a later processor")
		}
	}
	if !w.addsColumns(p) {
		p.fault("", "its rules may clone a FlowFile that is not one text or JSON record: choose the policy use original if they exclude each other")
	}
	var numbers []string
	for i, condition := range conditions {
		numbers = append(numbers, fmt.Sprintf("if(%s, '%d', null)", condition, i+1))
	}
	rule := w.each("rule", "split(concat_ws(',', "+strings.Join(numbers, ", ")+"), ',')")
	for i := range conditions {
		copies = append(copies, fmt.Sprintf("cast(%s as string) = '%d'", rule, i+1))
	}
	return copies
}

// listedAttributes returns the attributes that a property lists.
func (w *way) listedAttributes(p *processor, list string) (all []field) {
	seen := map[string]bool{"": true}
	for name := range strings.SplitSeq(p.word(list), ",") {
		if name = strings.TrimSpace(name); seen[name] {
			continue
		}
		value, err := w.attribute(name)
		if w.knowsAttributes(p) { // a list does not read variables or the environment
			value, err = w.earlier(name)
		}
		if err != nil {
			p.fault(list, "%v", err)
		}
		all, seen[name] = append(all, field{name, value}), true
	}
	return all
}

// transparent are the processors of which the import knows all attributes.
var transparent = strings.Fields("GenerateFlowFile UpdateAttribute EvaluateJsonPath ReplaceText JoltTransformJSON FlattenJson LogAttribute LogMessage")

func (w *way) knowsAttributes(at *processor) bool {
	return !w.opaque && !slices.ContainsFunc(w.passed, func(x *processor) bool { return x != at && !slices.Contains(transparent, x.kind) })
}

// allAttributes returns the attributes other than the core ones, or nil if it is not certain which a FlowFile has.
func (w *way) allAttributes(p *processor) (all []field) {
	if !w.knowsAttributes(p) {
		return nil
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(w.attributes)), slices.Collect(maps.Keys(w.left))) {
		switch value := w.attributes[name]; {
		case slices.Contains(coreAttributes, name):
		case w.left[name] != nil, !neverNull.MatchString(value):
			return nil
		default:
			all = append(all, field{name, value})
		}
	}
	return all
}

const nameAttributes = "name the attributes, because a flow lacks those that NiFi sets itself"

// attributesToJSON translates AttributesToJSON.
func (n *nifi) attributesToJSON(p *processor, w *way) {
	const list = "Attributes List"
	nulls, core := p.text("false", "Null Value") == "true", p.text("true", "Include Core Attributes") == "true"
	object := w.listedAttributes(p, list)
	if object == nil && !core {
		object = w.allAttributes(p)
	}
	if object == nil {
		p.fault(list, nameAttributes)
	}
	var arguments []string
	for i, f := range object {
		if object[i].value = concatText(f.value); nulls {
			object[i].value = "cast(" + f.value + " as string)"
		}
		arguments = append(arguments, sqlText(f.name), object[i].value)
	}
	text := sqlCall("to_json", sqlCall("map", arguments...))
	if p.text("", "Destination") != "flowfile-content" {
		w.attributes["JSONAttributes"] = text
		return
	}
	w.needSingle(p)
	w.setText("") // the text gets no column, because a record reader takes only the members
	w.text, w.object, w.bodies, w.attributes["mime.type"] = text, object, false, jsonType
}

// attributesToCSV translates AttributesToCSV.
func (n *nifi) attributesToCSV(p *processor, w *way) {
	list := p.has("attribute-list", "Attribute List")
	nulls, schema := p.text("false", "null-value", "Null Value") == "true", p.text("false", "include-schema", "Include Schema") == "true"
	var names, values []string
	for _, f := range w.listedAttributes(p, list) {
		if nulls {
			f.value = "coalesce(nullif(" + f.value + ", ''), 'null')"
		}
		names, values = append(names, f.name), append(values, "nifi_el('value:escapeCsv()', 'value', "+f.value+")")
	}
	if p.text("true", "include-core-attributes", "Include Core Attributes") == "true" || names == nil {
		p.fault(list, "exclude the core attributes and "+nameAttributes)
	}
	header, text := strings.Join(names, ","), "concat_ws(',', "+strings.Join(values, ", ")+")"
	if p.text("", "destination", "Destination") != "flowfile-content" {
		if w.attributes["CSVData"] = text; schema {
			w.attributes["CSVSchema"] = sqlText(header)
		}
		return
	}
	if schema {
		text = concatText(sqlText(header+"\n"), text)
	}
	w.needSingle(p)
	w.setText(text)
	w.bodies, w.attributes["mime.type"] = true, "'text/csv'"
}
