package from

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var dataSize = regexp.MustCompile(`^(\d+)\s*([KMG]?)B$`)

// generate translates GenerateFlowFile. If it only triggers a query or a GET request, that becomes the source.
func (n *nifi) generate(p *processor, w *way) (source string, at *processor) {
	custom := p.has("generate-ff-custom-text", "Custom Text")
	text, size, batch := p.text("", custom), p.text("0B", "File Size"), p.count(1, "Batch Size")
	binary, unique := p.text("Text", "Data Format") != "Text", p.text("false", "Unique FlowFiles") == "true"
	if kind := p.word("mime-type", "Mime Type"); kind != "" {
		w.attributes["mime.type"] = sqlText(kind)
	}
	if batch == 1 {
		if source, at = n.triggered(p, text, w); at != nil {
			return source, at
		}
	}
	w.text, w.bodies = "line", !oneLine(text)
	blank := w.fork() // the text sees no attributes
	n.setAttributes(p, w)
	next := p.next("success")
	source = "timer: {" + n.schedule(p, "every")
	switch m := dataSize.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(size))); {
	case strings.Contains(text, "${") && !binary && !unique:
		blank.steps = w.steps
		content := blank.store("text", n.textValue(p, custom, text, blank))
		w.steps = blank.steps
		w.setText(content)
		w.bodies, w.widened = true, true
	case text != "" && !binary && !unique:
		source += ", text: " + quoted(text)
	case m == nil:
		p.fault("File Size", "want a whole size such as 10 KB")
	case m[1] == "0", len(next) == 1 && next[0].ignoresContent():
	case binary:
		p.fault("Data Format", "a timer makes only text")
	default:
		source += ", random_size: " + m[1] + strings.TrimPrefix(m[2]+"iB", "iB")
		w.bodies = false
		n.note(p.at, "%s: the random text has only letters and digits, and is new for each record", p.name)
	}
	if batch > 1 && len(w.steps) > 0 { // NiFi evaluates expressions once for a batch
		if unique {
			p.fault("Batch Size", "unique FlowFiles cannot share computed attributes: set the batch size to 1")
		}
		w.repeat(p, batch)
	} else if batch > 1 {
		source += fmt.Sprint(", records: ", batch)
	}
	return source + "}", p
}

// triggered returns the source for a query or a fixed GET request that is all that GenerateFlowFile leads to, and its
// processor. That is nil for other graphs.
func (n *nifi) triggered(p *processor, content string, w *way) (source string, at *processor) {
	var updates []*processor
	next := p.next("success")
	for len(next) == 1 && next[0].kind == "UpdateAttribute" && !slices.Contains(updates, next[0]) {
		updates, next = append(updates, next[0]), next[0].next("success")
	}
	if len(next) != 1 {
		return "", nil
	}
	at = next[0]
	polls := at.kind == "InvokeHTTP" && at.method() == "GET" && at.passesOn == "" && updates == nil
	if !polls && !at.queries() {
		return "", nil
	}
	trigger := w.fork()
	trigger.text = "line"
	n.setAttributes(p, trigger)
	if polls && (len(trigger.steps) > 0 || at.variesRequest(trigger)) {
		return "", nil
	}
	for _, x := range updates {
		n.update(x, trigger)
	}
	if !polls && (at.varies(at.has(queryProperties...), trigger) || trigger.attributes["sql.args.1.type"] != "") {
		return "", nil
	}
	n.onward(p, w)
	for _, x := range updates {
		x.reached = true
		x.check()
		n.onward(x, w)
	}
	maps.Copy(w.left, trigger.left)
	for name, value := range trigger.attributes {
		if _, fixed := fixedText(value); fixed || len(trigger.steps) == 0 {
			w.attributes[name] = value
		} else {
			w.left[name] = fmt.Errorf("it is computed before %s, which became the source: set it afterwards", at.name)
		}
	}
	if polls {
		return n.poll(at, p, w), at
	}
	return n.scheduledQuery(at, p, content, w), at
}
