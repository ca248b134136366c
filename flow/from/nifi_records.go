package from

import (
	"fmt"
	"regexp"
	"strings"
)

var (
	readerProperties = []string{"record-reader", "put-db-record-record-reader", "Record Reader"}
	writerProperties = []string{"record-writer", "qdbtr-record-writer", "esqlrecord-record-writer", "Record Writer"}
)

const jsonType = "'application/json'"

// recordState is what a way knows of files and of the formats of records.
type recordState struct {
	unread    bool       // the rows come from files, and the next reader can choose their format
	repeats   bool       // the source reads its files at every run
	hasFile   bool       // the row is the content, except for fileColumn, on which all variable attributes depend
	lineSplit *processor // the last SplitText
	csvReader *processor // that made the rows, if no step has changed them since

	times      []field // the columns that are dates or timestamps
	timesKnown bool    // NiFi has no others

	separator   string // of CSV
	compression string
	paths       []field // the columns that say where a sink writes
}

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
	kinds := []string{"JsonTreeReader", "CSVReader", "AvroReader", "ParquetReader"}
	if w.format == "Avro" {
		kinds = []string{"AvroReader"}
	}
	if !p.carriesFile() {
		w.dropFile(p)
	}
	switch s := n.recordService(p, kinds, readerProperties); {
	case s == nil:
		if p.parses() {
			w.toRows(p, true)
		}
	case s.kind == "CSVReader":
		n.csvReaderOf(s, w).read(p, w)
	case s.kind == "JsonTreeReader":
		n.readJSON(p, s, w)
	case s.kind == "AvroReader", s.kind == "ParquetReader":
		n.readContainer(p, strings.TrimSuffix(s.kind, "Reader"), w)
	}
	w.files, w.unread = false, false
}

func (n *nifi) readJSON(p, s *processor, w *way) {
	w.needJSON(p)
	nested := s.word("starting-field-name", "Starting Field Name")
	w.toRows(p, true)
	fields := n.schema(s, w, "infer-schema")
	s.checkTimeFormats(fields != nil)
	w.timesKnown = w.timesKnown || w.writer == nil // else they may be those of a database
	if s.text("", "starting-field-strategy", "Starting Field Strategy") == "NESTED_FIELD" {
		if !column.MatchString(nested) || fields != nil || w.array {
			s.fault("", "a starting field must be a plain name in one object, with an inferred schema")
		}
		w.dropFile(p)
		w.reshape(p, "each: "+quoted("$."+nested+"[*]"))
	}
	w.conform(p, s, fields, w.fieldValue)
}

// setFileFormat makes the source read a format that p needs.
func (w *way) setFileFormat(p *processor, options string) {
	options = ", format: " + options
	switch {
	case w.opaque:
	case !w.unread || w.text != "":
		p.fault("", "a flow reads this format only from files that all branches read with the same kind of reader: give this branch a flow of its own")
	case w.late != "" && w.late != options:
		p.fault("", "another branch reads the same files with other settings: give this branch a flow of its own")
	default:
		w.late = options
		if w.lineSplit == nil {
			w.unsplit = p
		}
	}
	w.unread, w.files = false, false
}

// readContainer reads Avro or Parquet, from files or from a processor that has written it.
func (n *nifi) readContainer(p *processor, format string, w *way) {
	if w.format == format {
		return
	}
	if w.lineSplit != nil {
		p.fault("", "%s cannot be read after %s has split it into lines", format, w.lineSplit.name)
	}
	w.setFileFormat(p, strings.ToLower(format))
	w.format, w.writer, w.grouped = format, p, p
	n.note(p.at, "%s: a flow has the times of %s files in ISO 8601, bytes in Base64, and a union of several types as an object", p.name, format)
}

// writeRecords applies the schema of a processor's writer, and notes the format that NiFi has from here on.
func (n *nifi) writeRecords(p *processor, w *way) {
	s := n.recordService(p, []string{"JsonRecordSetWriter", "CSVRecordSetWriter", "AvroRecordSetWriter", "ParquetRecordSetWriter"}, writerProperties)
	if s == nil {
		return
	}
	w.conform(p, s, n.schema(s, w, "inherit-record-schema"), w.fieldValue)
	w.format, w.array, w.writer, w.grouped = strings.TrimSuffix(s.kind, "RecordSetWriter"), false, p, p
	switch w.format {
	case "Json":
		w.formatTimes(p, s)
		w.format, w.attributes["mime.type"] = "", jsonType
		w.array = s.text("output-array", "output-grouping", "Output Grouping") == "output-array"
	case "CSV":
		w.formatTimes(p, s)
		n.writeCSV(s, w)
	}
}

// avro translates ConvertAvroToJSON and SplitAvro, which leave the rows as they are.
func (n *nifi) avro(p *processor, w *way) {
	n.readContainer(p, "Avro", w)
	if p.kind == "SplitAvro" {
		w.splitInto(p, p.count(1, "Output Size"))
		return
	}
	if w.times != nil {
		p.fault("", "it writes dates and timestamps in a way of its own: use ConvertRecord")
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
	w.needNoTimes(p, name)
	if columns != "*" {
		if !strings.Contains(columns, "*") {
			w.times = nil
		}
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
	var temporary []string
	for _, name := range p.own() {
		w.needNoTimes(p, name)
		target := strings.TrimPrefix(name, "/")
		switch {
		case !recordPath.MatchString(name) || strings.Contains(target, "/"):
			p.fault(name, "only a top-level field such as /name can be updated")
		case paths:
			fields = append(fields, field{target, n.pathValue(p, name, p.word(name), w)})
		default:
			old := w.fieldValue(target)
			value := n.literalValue(p, name, old, w)
			if isVolatile(value) { // keepType reads it several times
				value = w.store("value", value)
				temporary = append(temporary, value)
			}
			fields = append(fields, field{target, keepType(value, old)})
		}
	}
	w.reshape(p, "set: "+fieldMap(fields))
	if temporary != nil {
		w.add("drop: " + quotedList(temporary))
	}
	n.writeRecords(p, w)
}

// literalValue returns the new value of a field as text.
func (n *nifi) literalValue(p *processor, name, old string, w *way) string {
	inner := w.fork()
	inner.attributes["field.value"], inner.attributes["field.name"] = "cast("+old+" as string)", sqlText(name[1:])
	return n.textValue(p, name, p.text("", name), inner)
}

// keepType returns a text as a string, unless it fits the type of the old value.
func keepType(value, old string) string {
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
		n.splitText(p, w)
	case "ValidateRecord":
		return n.validate(p, w)
	case "CompressContent":
		n.compress(p, w)
	case "MergeContent", "MergeRecord":
		n.merge(p, w)
	case "ConvertRecord":
		n.records(p, w)
	case "SplitRecord":
		n.records(p, w)
		w.splitInto(p, p.count(1, "Records Per Split"))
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
