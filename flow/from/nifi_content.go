package from

import (
	"slices"
	"strings"
)

// A source yields text or parsed records. This file chooses by what the processors after it do.

var (
	// jsonReaders are the processors that parse their input without a record reader.
	jsonReaders = strings.Fields("EvaluateJsonPath SplitJson SplitRecord ConvertRecord MergeRecord QueryRecord UpdateRecord JoltTransformJSON FlattenJson ConvertJSONToSQL PublishKafkaRecord PutElasticsearchHttp PutElasticsearchJson")
	textReaders = strings.Fields("ExtractText ReplaceText RouteOnContent RouteText")
)

func (p *processor) hasReader() bool { return p.props[p.has(readerProperties...)] != nil }

// parses reports whether a processor reads its input as records.
func (p *processor) parses() bool { return slices.Contains(jsonReaders, p.family()) || p.hasReader() }

// readsText reports whether a processor needs the content as text.
func (p *processor) readsText() bool {
	return slices.Contains(textReaders, p.kind) || p.kind == "InvokeHTTP" && p.sendsBody() && (!p.writes() || p.variesURL())
}

// prefersText reports whether the translation of a processor is more exact if the messages come as text. Parsed
// records cannot be arrays, lose their attributes in a split, and are rejected for all branches at once.
func (p *processor) prefersText() bool {
	splits := func(x *processor) bool { return x.kind == "SplitJson" }
	switch {
	case p.passesOn != "":
		return true
	case p.kind == "JoltTransformJSON", p.kind == "FlattenJson", (p.kind == "EvaluateJsonPath" || splits(p)) && !p.readsFields():
		return true
	case p.kind == "EvaluateJsonPath" && p.setsAttributes():
		return slices.ContainsFunc(p.consumers(), splits)
	case p.kind == "EvaluateJsonPath":
		return !p.feedsSplit()
	}
	return p.readsText() || len(p.successors()) > 1 && slices.ContainsFunc(p.consumers(), (*processor).parses)
}

// lines tells that a source has lines of text, and returns the setting for those that something after it parses.
func (w *way) lines(p *processor) string {
	w.byLine, w.grouped = true, p
	all := p.consumers()
	parser, text := slices.IndexFunc(all, (*processor).parses), slices.IndexFunc(all, (*processor).readsText)
	if parser >= 0 && (text < 0 || parser < text && (all[parser].hasReader() || all[parser].kind == "SplitJson")) {
		return ", format: json"
	}
	w.text = "line"
	return ""
}

// messages returns the format setting of a source whose records are FlowFiles of any content.
func (w *way) messages(p *processor) string {
	all := p.consumers()
	first := slices.IndexFunc(all, (*processor).parses)
	switch {
	case p.family() == "ConsumeKafkaRecord" || p.hasReader():
		return ""
	case first < 0:
		p.n.note(p.at, "%s: records go on as they came, whatever they are; a file gets many of them, each with a line end behind it", p.name)
	case !all[first].hasReader() && !p.prefersText() && !slices.ContainsFunc(all, (*processor).prefersText):
		return ""
	}
	w.text, w.bodies = "line", true
	return ", format: text"
}

// content decides whether files are copied whole, read as text or read as JSON, and returns the setting for it.
func (n *nifi) content(p, at *processor, w *way) string {
	all := at.consumers()
	puts := func(x *processor) bool { return slices.Contains(fileSinks, x.kind) }
	touches := func(x *processor) bool {
		return !puts(x) && !x.logs() && x.kind != "UpdateAttribute" && x.kind != "RouteOnAttribute"
	}
	if slices.ContainsFunc(all, puts) && !slices.ContainsFunc(all, touches) {
		w.whole = true
		return ", as: whole"
	}
	if w.lines(at) != "" {
		n.note(p.at, "%s: each line of a file is a record: a document of several lines stops the flow, unless errors has a place for them", p.name)
		w.files = true
		w.errors = "fail" // NiFi could read what would be dropped
		return ""
	}
	w.unsplit = p
	return ", format: text"
}
