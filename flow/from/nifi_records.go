package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	readerProperties = []string{"record-reader", "put-db-record-record-reader", "Record Reader"}
	writerProperties = []string{"record-writer", "qdbtr-record-writer", "esqlrecord-record-writer", "Record Writer"}
)

const jsonType = "'application/json'"

// records translates the services by which a processor reads and writes records.
func (n *nifi) records(p *processor, w *way) {
	n.readRecords(p, w)
	n.writeRecords(p, w)
}

// recordService returns a reader or a writer, or nil. One that the file only names is taken for the first kind, with
// its default settings, if its name says so.
func (n *nifi) recordService(p *processor, kinds, names []string) *processor {
	id, name := p.text("", names...), p.has(names...)
	if s := p.service(kinds, names...); s != nil || id == "" {
		return s
	}
	if format := strings.ToLower(kinds[0][:len("Json")]); !strings.Contains(strings.ToLower(n.outside[id]), format) {
		p.fault(name, "the service is not in the file: download the definition with its external services")
		return nil
	}
	n.note(p.spotOf(name), "%s, %s: %s is not in the file: it is taken for a %s without a schema of its own", p.name, name, n.outside[id], kinds[0])
	return &processor{n: n, kind: kinds[0], known: map[string]bool{}}
}

// readRecords makes a row of each record that a processor reads.
func (n *nifi) readRecords(p *processor, w *way) {
	kinds := []string{"JsonTreeReader", "CSVReader"}
	if w.format == "Avro" {
		kinds = []string{"AvroReader"}
	}
	switch s := n.recordService(p, kinds, readerProperties); {
	case s == nil:
		if p.parses() {
			w.toRows(p, true)
		}
	case s.kind == "CSVReader":
		n.readCSV(p, s, w)
	case s.kind == "JsonTreeReader":
		n.readJSON(p, s, w)
	}
	w.files = false
}

func (n *nifi) readJSON(p, s *processor, w *way) {
	w.needJSON(p)
	nested := s.word("starting-field-name", "Starting Field Name")
	w.toRows(p, true)
	fields := n.schema(s, w, "infer-schema")
	if s.text("", "starting-field-strategy", "Starting Field Strategy") == "NESTED_FIELD" {
		if !column.MatchString(nested) || fields != nil || w.array {
			s.fault("", "a starting field must be a plain name in one object, with an inferred schema")
		}
		w.reshape(p, "each: "+quoted("$."+nested+"[*]"))
	}
	w.conform(p, fields)
}

// readCSV makes the source read CSV files.
func (n *nifi) readCSV(p, s *processor, w *way) {
	fields := n.schema(s, w, "infer-schema", "csv-header-derived")
	header := s.text("false", "Skip Header Line", "Treat First Line as Header") == "true"
	separator, trims := cmp.Or(strings.ReplaceAll(s.text("", "Value Separator"), `\t`, "\t"), ","), s.text("true", "Trim Fields") == "true"
	switch {
	case fields == nil:
		p.fault("", "%s takes the columns from the data, and a flow declares them: give the files source format: csv and fields", s.name)
		return
	case !w.files || w.forked || slices.ContainsFunc(w.steps, func(s *flowStep) bool { return !strings.HasPrefix(s.text, "placeholder") }):
		p.fault("", "a flow reads CSV only from files, before any fork or split: give the files source format: csv and fields")
		return
	}
	var declared, values []field
	for _, f := range fields {
		value := sqlName(f.name)
		if f.value == "string" && trims {
			value = "nullif(trim(" + value + "), '')"
		}
		declared, values = append(declared, field{f.name, f.value + "?"}), append(values, field{f.name, value})
	}
	w.late = fmt.Sprintf(`, format: csv, header: %t, separator: %s, decimal: ".", fields: %s`, header, quoted(separator), fieldMap(declared))
	n.note(s.at, "%s: a backslash in CSV is an ordinary character in a flow", s.name)
	w.project(p, values)
}

// writeRecords applies the schema of a processor's writer, and notes the format that NiFi has from here on.
func (n *nifi) writeRecords(p *processor, w *way) {
	s := n.recordService(p, []string{"JsonRecordSetWriter", "CSVRecordSetWriter", "AvroRecordSetWriter"}, writerProperties)
	if s == nil {
		return
	}
	w.conform(p, n.schema(s, w, "inherit-record-schema"))
	w.format, w.array, w.writer, w.grouped = strings.TrimSuffix(s.kind, "RecordSetWriter"), false, p, p
	switch w.format {
	case "Json":
		w.format, w.attributes["mime.type"] = "", jsonType
		w.array = s.text("output-array", "output-grouping", "Output Grouping") == "output-array"
	case "CSV":
		w.header = s.text("true", "Include Header Line") == "true"
	}
}

// avro translates ConvertAvroToJSON and SplitAvro, which leave the rows as they are.
func (n *nifi) avro(p *processor, w *way) {
	if w.format != "Avro" && !w.opaque {
		p.fault("", "only Avro from a query or a record writer can be translated")
	}
	if p.kind == "SplitAvro" {
		w.grouped, w.unsplit = nil, nil
		return
	}
	wraps := p.text("false", "Wrap Single Record") == "true"
	w.array = p.text("array", "JSON container options") == "array" && (wraps || w.grouped != nil)
	w.format, w.writer, w.unsplit, w.attributes["mime.type"] = "", p, w.grouped, jsonType
}

// queryRecords translates one query of QueryRecord.
func (n *nifi) queryRecords(p *processor, name string, w *way) {
	condition, columns := n.query(p, name)
	if condition != "true" {
		w.add("where: " + quoted(condition))
	}
	if columns != "*" {
		n.columns(p, name, standardSQL, columns, w)
	}
	n.writeRecords(p, w)
	p.check()
}

var (
	recordPath = regexp.MustCompile(`^(/[A-Za-z_]\w*)+$`)
	concatPath = regexp.MustCompile(`^concat\s*\((.*)\)$`)
	scalarText = regexp.MustCompile(`^(-?[\d.]+|true|false)$`)
)

// sameType matches a JSON number or boolean, a space, and a text that is a value of the same type.
const sameType = `^(-?\d+ -?(0|[1-9]\d*)|-?\d+[.]\S+ -?(0|[1-9]\d*)([.]\d+)?|(true|false) (true|false))$`

// updateRecords translates UpdateRecord.
func (n *nifi) updateRecords(p *processor, w *way) {
	n.readRecords(p, w)
	p.seen(writerProperties...)
	paths := p.text("", "replacement-value-strategy", "Replacement Value Strategy") == "record-path-value"
	var fields []field
	for _, name := range p.own() {
		target := strings.TrimPrefix(name, "/")
		switch {
		case !recordPath.MatchString(name) || strings.Contains(target, "/"):
			p.fault(name, "only a top-level field such as /name can be updated")
		case paths:
			fields = append(fields, field{target, n.pathValue(p, name, p.word(name), w)})
		default:
			fields = append(fields, field{target, n.literalValue(p, name, w.fieldValue(target), w)})
		}
	}
	w.reshape(p, "set: "+fieldMap(fields))
	n.writeRecords(p, w)
}

// literalValue returns the new value of a field. It is a string, unless it fits the type of the old value.
func (n *nifi) literalValue(p *processor, name, old string, w *way) string {
	inner := w.fork()
	inner.attributes["field.value"], inner.attributes["field.name"] = "cast("+old+" as string)", sqlText(name[1:])
	value := n.textValue(p, name, p.text("", name), inner)
	if text, fixed := fixedText(value); fixed && !scalarText.MatchString(text) || old == "null" {
		return value
	}
	return fmt.Sprintf("parse_json(if(regexp_like(concat(to_json(%s), ' ', %[2]s), %[3]s), %[2]s, to_json(%[2]s)))", old, value, sqlText(sameType))
}

// pathValue translates a RecordPath that is the way to one field, or concat of such ways and strings.
func (n *nifi) pathValue(p *processor, name, path string, w *way) string {
	if recordPath.MatchString(path) {
		names := strings.Split(path[1:], "/")
		if top := "/" + names[0]; top != name && p.props[top] != nil {
			p.fault(name, "it reads %s, which the same processor updates: use two processors", top)
		}
		return w.fieldValue(names...)
	}
	m := concatPath.FindStringSubmatch(path)
	if m == nil || strings.Contains(m[1], "concat") {
		p.fault(name, "%s: want a path such as /order/id, or concat of paths and strings", path)
		return "null"
	}
	var parts []string
	for _, part := range splitList(m[1]) {
		part = strings.TrimSpace(part)
		if _, ok := fixedText(part); !ok {
			part = "coalesce(cast(" + n.pathValue(p, name, part, w) + " as string), 'null')" // as NiFi writes it
		}
		parts = append(parts, part)
	}
	return "concat(" + strings.Join(parts, ", ") + ")"
}

// recordStep is step for the processors of records, splits and merges.
func (n *nifi) recordStep(p *processor, w *way) map[string]string {
	switch p.kind {
	case "SplitText":
		if !w.opaque && (!w.byLine || w.bodies || w.array || w.format != "") {
			p.fault("", "only files, logs, commands and sockets are split into lines: a flow keeps each message of this source whole")
		}
		w.unsplit, w.grouped, w.files = nil, nil, false
	case "MergeContent", "MergeRecord":
		n.merge(p, w)
	case "ConvertRecord":
		n.records(p, w)
	case "SplitRecord":
		n.records(p, w)
		w.unsplit, w.grouped = nil, nil
	case "UpdateRecord":
		n.updateRecords(p, w)
	case "QueryRecord":
		n.readRecords(p, w)
		p.seen(writerProperties...)
		if len(p.own()) == 0 {
			p.fault("", "it has no query")
		}
	case "ConvertAvroToJSON", "SplitAvro":
		n.avro(p, w)
	default:
		p.unlike()
	}
	return nil
}

// merge translates MergeContent and MergeRecord.
func (n *nifi) merge(p *processor, w *way) {
	n.note(p.at, "%s is left out: sinks write the rows of a checkpoint together", p.name)
	for _, name := range []string{"Demarcator File", "Demarcator"} {
		if between := p.text("", name); between != "" && between != "\n" {
			p.fault(name, "only a line break can be translated: a flow writes one record per line")
		}
	}
	if p.kind == "MergeRecord" {
		n.records(p, w)
	}
	w.unsplit, w.grouped = p, p
}
