package from

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A way describes the FlowFiles on one path from a source, and how the rows of the flow stand for them.
//
// Attributes are expressions over the row. The content is either the row itself, or an expression too. In the second
// form steps only add columns, so that attributes stay valid when the content changes.
type way struct {
	*translation
	recordState
	steps  []*flowStep
	passed []*processor
	forked bool // other ways get the rows of the source too
	opaque bool // a placeholder came before, so nothing is known of content and attributes

	attributes map[string]string // as expressions
	left       map[string]error  // attributes that no expression makes, and why

	text    string   // the content as an expression; "" if the row is the content
	object  []field  // the members of text, if it is known to be such an object
	columns []string // of a row that is the content, if all are known and have types
	widened bool     // rows have more columns than line
	bodies  bool     // text may have several lines, or none
	whole   bool     // files stay as they are
	content string   // the part of the record that EvaluateJsonPath left for SplitJson: $.items
	asks    bool     // the rows are the answers of a server
	files   bool     // the rows come from files, whose format a later processor decides
	byLine  bool     // the source splits its input into lines

	grouped *processor // after which one FlowFile stands for several rows
	unsplit *processor // the same, where it matters to a sink of messages
	format  string     // of the content in NiFi, if that is not JSON or text: Avro, CSV or Parquet
	array   bool       // NiFi has the records in a JSON array
	header  bool       // CSV has a header line
	writer  *processor // that chose these three
	insert  string     // the options of the sink that ConvertJSONToSQL has prepared
}

// A field is a column with its expression or its type.
type field struct{ name, value string }

func fieldMap(fields []field) string {
	var all []string
	for _, f := range fields {
		all = append(all, quoted(f.name)+": "+quoted(f.value))
	}
	return "{" + strings.Join(all, ", ") + "}"
}

func newWay() *way {
	t := &translation{names: map[string]bool{"source": true, "errors": true}, visits: map[*processor]int{}}
	return &way{translation: t, attributes: map[string]string{}, left: map[string]error{}}
}

// fork returns a way that continues w without changing it.
func (w *way) fork() *way {
	next := *w
	next.steps, next.passed, next.columns = slices.Clip(w.steps), slices.Clip(w.passed), slices.Clip(w.columns)
	next.attributes, next.left = maps.Clone(w.attributes), maps.Clone(w.left)
	return &next
}

// add adds a step, unless it is empty.
func (w *way) add(step string) {
	if step != "" {
		w.steps = append(w.steps, &flowStep{text: step})
	}
}

// atSource reports whether an option of the source can still do the work of a processor.
func (w *way) atSource() bool { return len(w.steps) == 0 && !w.forked && w.late == "" }

// newColumn returns the name for an intermediate value.
func (w *way) newColumn(purpose string) string {
	w.widened = true
	return w.unique("_"+purpose, "_")
}

// store returns a column with the value of an expression. The row must not be needed as the content afterwards.
func (w *way) store(purpose, value string) string {
	if value == "line" || strings.HasPrefix(value, "_") && column.MatchString(value) {
		return value
	}
	name := w.newColumn(purpose)
	w.add("set: {" + name + ": " + quoted(value) + "}")
	return name
}

// maxInlineText is the length above which the content gets a column, so that expressions over it stay short.
const maxInlineText = 200

// setText replaces the content.
func (w *way) setText(text string) {
	if len(text) > maxInlineText {
		text = w.store("text", text)
	}
	w.text, w.object, w.columns, w.format, w.array = text, nil, nil, "", false
}

// reshape adds a step after which the row is the content. An attribute is an expression over the earlier row, so only
// constant ones stay available.
func (w *way) reshape(p *processor, step string) {
	w.add(step)
	w.text, w.object, w.columns, w.bodies = "", nil, nil, false
	w.unread, w.csvReader = false, nil
	for name, value := range w.attributes {
		if _, ok := fixedText(value); !ok && !w.hasFile {
			delete(w.attributes, name)
			w.left[name] = fmt.Errorf("it was read before %s changed the record, so keep the value in the record and read it afterwards", p.name)
		}
	}
}

// project makes the content a row of typed columns.
func (w *way) project(p *processor, fields []field) {
	all := slices.Clip(fields)
	if w.hasFile {
		all = append(all, field{fileColumn, fileColumn})
	}
	w.reshape(p, "select: "+fieldMap(all))
	w.declare(fields)
}

func (w *way) declare(fields []field) {
	for _, f := range fields {
		w.columns = append(w.columns, f.name)
	}
}

// toRows makes the row the content, if that is text. With arrays, each element of an array becomes a row.
func (w *way) toRows(p *processor, arrays bool) {
	switch {
	case w.object != nil:
		w.project(p, w.object)
	case w.text != "":
		list := "array(parse_json(" + w.text + "))"
		if arrays {
			list = fmt.Sprintf("parse_json(if(regexp_like(%[1]s, %[2]s), %[1]s, concat('[', %[1]s, ']')))", w.text, sqlText(`^\s*\[`))
		}
		w.add("select: {records: " + quoted(list) + "}")
		w.reshape(p, `each: "$.records[*]"`)
	}
}

// toLine leaves only the column line with the text, and some more.
func (w *way) toLine(more ...field) {
	if w.text != "" && (w.text != "line" || w.widened || more != nil) {
		w.add("select: " + fieldMap(append([]field{{"line", w.text}}, more...)))
	}
}

// needText returns the content for a processor that reads it as text.
func (w *way) needText(p *processor) string {
	if w.text != "" {
		return w.text
	}
	if !w.opaque {
		p.fault("", "it reads the text of records that the flow has already parsed: use their fields in a step")
	}
	return "line"
}

// needSingle refuses a processor that acts once for a FlowFile that stands for several rows.
func (w *way) needSingle(p *processor) {
	if w.grouped != nil {
		p.fault("", "it acts once for each FlowFile of %s, and a flow would act for each record in it: if that is what you want, split the FlowFile before this processor", w.grouped.name)
	}
}

// needJSON refuses content that NiFi has in another format.
func (w *way) needJSON(p *processor) {
	if w.format != "" {
		p.fault("", "it gets %s from %s, and a flow has JSON here: convert the records with a JsonRecordSetWriter first", w.format, w.writer.name)
	}
}

// needObject refuses content that is not one JSON object in NiFi.
func (w *way) needObject(p *processor) {
	w.needJSON(p)
	if w.array {
		p.fault("", "it gets a JSON array from %s, and a flow has single records: put SplitJson before this processor", w.writer.name)
	} else if w.writer != nil || w.unsplit != nil {
		w.needSingle(p)
	}
}

// forget drops what is known of the FlowFiles, after a processor that could not be translated.
func (w *way) forget() {
	*w = way{translation: w.translation, steps: w.steps, passed: w.passed, attributes: w.attributes, left: map[string]error{}, forked: true, opaque: true}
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
