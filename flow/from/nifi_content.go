package from

import (
	"slices"
	"strings"
)

// A source yields text or parsed records. This file chooses by what the processors after it do.

var (
	// jsonReaders are the processors that parse their input without a record reader.
	jsonReaders = strings.Fields("ConvertAvroToJSON SplitAvro EvaluateJsonPath SplitJson SplitRecord ConvertRecord MergeRecord QueryRecord UpdateRecord JoltTransformJSON FlattenJson ConvertJSONToSQL PublishKafkaRecord PutElasticsearchHttp PutElasticsearchJson")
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
	return p.readsText() || p.kind == "SplitText" || len(p.successors()) > 1 && slices.ContainsFunc(p.consumers(), (*processor).parses)
}

// lines tells that a source has lines of text, and returns the setting for those that something after it parses.
func (w *way) lines(p *processor) string {
	w.byLine, w.grouped = true, p
	all := p.consumers()
	parser, text := slices.IndexFunc(all, (*processor).parses), slices.IndexFunc(all, (*processor).readsText)
	if parser >= 0 && all[parser].readerKind() == "CSVReader" && !p.readsFiles() {
		parser = -1 // a step parses the lines
	}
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
	case p.readerKind() == "CSVReader":
		return ", format: text"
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
	touches := func(x *processor) bool { return !x.copies() && !x.keepsContent() && !x.compresses() }
	if slices.ContainsFunc(all, (*processor).copies) && !slices.ContainsFunc(all, touches) {
		w.whole = true
		return ", as: whole"
	}
	if w.lines(at) != "" {
		kind := all[slices.IndexFunc(all, (*processor).parses)].readerKind()
		w.unread = at.allReaders(func(x *processor) bool { return x.readerKind() == kind })
		if kind == "" || kind == "JsonTreeReader" {
			n.note(p.at, "%s: a record that cannot be read as JSON stops the flow, unless errors has a place for it", p.name)
			w.errors = "fail" // NiFi could read what would be dropped
		}
		w.files, w.keeps = true, true
		return ""
	}
	w.unsplit = p
	return ", format: text"
}

// keepsContent reports whether a processor neither reads nor changes the content.
func (p *processor) keepsContent() bool {
	return p.logs() || p.kind == "UpdateAttribute" || p.kind == "RouteOnAttribute"
}

// copies reports whether a processor writes the content to a file as it is.
func (p *processor) copies() bool { return slices.Contains(fileSinks, p.kind) && !p.hasReader() }

func (p *processor) readsFiles() bool {
	return slices.Contains(fileSources, p.kind) || strings.HasPrefix(p.kind, "Fetch")
}

// readerKind returns the type of the reader that a processor has or acts as, or "".
func (p *processor) readerKind() string {
	if p.kind == "ConvertAvroToJSON" || p.kind == "SplitAvro" {
		return "AvroReader"
	}
	if id := p.props[p.has(readerProperties...)]; id != nil && p.n.services[id.Value] != nil {
		return p.n.services[id.Value].kind
	}
	return ""
}

// firstAfter returns the first processor on each path from p that is not to be passed.
func (p *processor) firstAfter(passed func(*processor) bool) []*processor {
	all := p.downstream(func(x *processor) []*processor {
		if x != p && !passed(x) {
			return nil
		}
		return x.successors()
	})
	return slices.DeleteFunc(all[1:], passed)
}

// allReaders reports whether the first processors after p to interpret or write the content all meet a condition.
func (p *processor) allReaders(meets func(*processor) bool) bool {
	first := p.firstAfter(func(x *processor) bool {
		return x.keepsContent() || x.kind == "SplitText" || x.kind == "CompressContent"
	})
	return !slices.ContainsFunc(first, func(x *processor) bool { return !meets(x) })
}
