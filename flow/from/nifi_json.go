package from

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/flow/nifi/jsondoc"
)

// jsonText returns the content as the text of a JSON document. If the row was the content, it gets a column for that.
func (w *way) jsonText(p *processor) string {
	w.needObject(p)
	if w.text == "" {
		w.setText(w.store("text", "nifi_record()"))
	}
	return w.text
}

// setJSON replaces the content by one line of JSON. It gets a column, so that a bad document fails at this step.
func (w *way) setJSON(p *processor, text string) {
	w.replaceContent(p, text)
	w.setText(w.store("text", w.text))
	w.bodies = false
}

var (
	// fieldPath matches the paths that can be read from the fields of a row.
	fieldPath = regexp.MustCompile(`^\$\.([A-Za-z_]\w*(?:\.[A-Za-z_]\w*|\[\d+\])*)$`)
	// splitPath matches the paths that NiFi's JsonPath library and RFC 9535 read alike.
	splitPath = regexp.MustCompile(`^\$(\.\w+|\.\*|\[\*\]|\[\d+\]|\['[^'\\]*'\])*$`)
)

// jsonPath returns a property that is a JsonPath.
func (p *processor) jsonPath(name string) string {
	path := p.need(name)
	if _, err := jsondoc.ParsePath(path); err != nil && path != "" {
		p.fault(name, "%v", err)
	}
	return path
}

// nullOption returns the option for a processor that writes null as a word.
func (p *processor) nullOption() string {
	if p.text("empty string", "Null Value Representation") == "empty string" {
		return ""
	}
	return "null"
}

// setsAttributes reports whether EvaluateJsonPath keeps the content.
func (p *processor) setsAttributes() bool { return p.text("", "Destination") == "flowfile-attribute" }

func (p *processor) feedsSplit() bool {
	next := p.next("matched")
	return len(next) == 1 && next[0].kind == "SplitJson"
}

// readsFields reports whether EvaluateJsonPath or SplitJson can work on the fields of a row.
func (p *processor) readsFields() bool {
	if p.kind == "SplitJson" {
		return p.nullOption() == "" && splitPath.MatchString(p.standardPath())
	}
	p.seen("Destination", "Return Type", "Path Not Found Behavior")
	return p.nullOption() == "" && !slices.ContainsFunc(p.own(), func(name string) bool { return !fieldPath.MatchString(p.props[name].Value) })
}

// evaluate translates EvaluateJsonPath.
func (n *nifi) evaluate(p *processor, w *way) {
	fromFields := p.readsFields() && w.text == ""
	skips, names := p.text("ignore", "Path Not Found Behavior") == "skip", p.own()
	if fromFields {
		w.needObject(p)
	}
	switch {
	case p.setsAttributes():
		found := ""
		if !fromFields {
			found = w.readPaths(p)
		}
		for _, name := range names {
			value := memberOf(found, name)
			if fromFields {
				value = "cast(optional(" + strings.TrimPrefix(p.word(name), "$.") + ") as string)"
			}
			if skips {
				w.setUnlessNull(name, value)
			} else {
				w.attributes[name] = "coalesce(" + value + ", '')"
			}
		}
	case len(names) != 1:
		p.fault("Destination", "flowfile-content takes exactly one path")
	case fromFields && p.feedsSplit() && p.next("matched")[0].readsFields() && len(w.neededAttributes(p)) == 0:
		w.content = p.word(names[0])
	default:
		w.setText(memberOf(w.readPaths(p), names[0]))
		w.bodies, w.keeps = true, w.keeps || !slices.Contains(p.ends, "unmatched")
	}
}

// readPaths returns a column with an object of what the paths of EvaluateJsonPath find.
func (w *way) readPaths(p *processor) string {
	options := p.nullOption()
	if returns := p.text("auto-detect", "Return Type"); returns == "scalar" || returns == "auto-detect" && p.setsAttributes() {
		options += " scalar"
	}
	if !p.setsAttributes() {
		options += " required"
	}
	arguments := []string{w.jsonText(p), sqlText(strings.TrimSpace(options))}
	for _, name := range p.own() {
		arguments = append(arguments, sqlText(name), sqlText(p.jsonPath(name)))
	}
	return w.store("paths", sqlCall("nifi_json_paths", arguments...))
}

func memberOf(object, name string) string {
	return "cast(element_at(" + object + ", " + sqlText(name) + ") as string)"
}

const splitProperty = "JsonPath Expression"

// standardPath returns the path of SplitJson without the shorthands of NiFi's library.
func (p *processor) standardPath() string {
	path := strings.TrimSpace(p.text("", splitProperty))
	if column.MatchString(path) {
		path = "$." + path
	}
	return strings.ReplaceAll(path, ".[", "[")
}

// split translates SplitJson.
func (n *nifi) split(p *processor, w *way) {
	written, path := p.jsonPath(splitProperty), p.standardPath()
	fromFields := p.readsFields() && (w.content != "" || len(w.neededAttributes(p)) == 0)
	if w.content != "" {
		path, w.content = w.content+strings.TrimPrefix(path, "$"), ""
	}
	if !strings.Contains(path, "*") { // with a wildcard, NiFi splits the list of matches
		path += "[*]"
	}
	path = strings.ReplaceAll(path, ".*", "[*]")
	switch {
	case w.array && path == "$[*]": // the rows are its elements already
	case w.text != "", !fromFields:
		w.splitDocument(p, written)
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

// implicitAttributes are those that processors read without naming them.
var implicitAttributes = strings.Fields("filename kafka.key mime.type")

// neededAttributes returns the attributes that depend on the row, and that a processor after p may read.
func (w *way) neededAttributes(p *processor) []string {
	later := sync.OnceValue(p.laterText)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.attributes)), func(name string) bool {
		_, fixed := fixedText(w.attributes[name])
		return fixed || !slices.Contains(implicitAttributes, name) && !strings.Contains(later(), name)
	})
}

// splitDocument makes a row of each element at a path. The rows keep only the attributes that are needed, because a
// copy of the document in each of them would take quadratic space.
func (w *way) splitDocument(p *processor, path string) {
	w.splitArray(p, w.jsonText(p), p.nullOption(), path)
}

// splitArray makes a row of each element at a path in a JSON text, with only the attributes that are still needed.
func (w *way) splitArray(p *processor, text, options, path string) {
	arguments := []string{text, sqlText(options), sqlText(path)}
	columns, kept := []field{{"line", "cast(line as string)"}}, map[string]string{}
	for _, name := range w.neededAttributes(p) {
		kept[name] = w.newColumn("kept")
		arguments = append(arguments, sqlText(kept[name]), w.attributes[name])
		columns = append(columns, field{kept[name], "cast(optional(" + kept[name] + ") as string)"})
		delete(w.attributes, name)
	}
	w.add("each: " + arrayExpression(sqlCall("nifi_split_json", arguments...)))
	w.reshape(p, "select: "+fieldMap(columns))
	maps.Copy(w.attributes, kept)
	w.setText("line")
	w.bodies, w.widened = true, len(kept) > 0
}

// each repeats each row for the elements of an array, and returns the column of the element.
func (w *way) each(purpose, array string) string {
	name := w.newColumn(purpose)
	w.add("each: {" + name + ": " + arrayExpression(array) + "}")
	return name
}

// arrayExpression quotes an expression for the step each, which would cut it at [*] even within a string.
func arrayExpression(array string) string { return quoted(strings.ReplaceAll(array, "[*]", `[\*]`)) }

// flatten translates FlattenJson.
func (n *nifi) flatten(p *processor, w *way) {
	modeName, separatorName := p.has("flatten-mode", "Flatten Mode"), p.has("flatten-json-separator", "Separator")
	mode, separator := p.text("keep arrays", modeName), p.fixed(w, ".", separatorName)
	if _, err := jsondoc.Flatten(nil, mode, separator); err != nil {
		p.fault(modeName, "%v", err)
	}
	if len([]rune(separator)) != 1 || strings.ContainsAny(separator, `"[]`) {
		p.fault(separatorName, "want one character other than a quote or a bracket")
	}
	w.setJSON(p, sqlCall("nifi_flatten", w.jsonText(p), sqlText(mode), sqlText(separator)))
}
