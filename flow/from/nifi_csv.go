package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A csvDialect holds the settings that CSVReader and CSVRecordSetWriter share.
type csvDialect struct {
	separator, null string
	trims           bool
}

func (p *processor) dialect(w *way) csvDialect {
	d := csvDialect{separator: ","}
	switch format := p.text("custom", "CSV Format"); format {
	case "custom":
		d.separator = cmp.Or(p.text("", "Value Separator"), ",")
		if strings.Contains(d.separator, "${") {
			d.separator = p.fixed(w, "", "Value Separator")
		}
		d.separator = strings.ReplaceAll(d.separator, `\t`, "\t")
		if len(d.separator) != 1 {
			p.fault("Value Separator", "want one ASCII character")
		}
		d.null, d.trims = p.text("", "Null String"), p.text("true", "Trim Fields") == "true"
		return d
	case "tdf":
		d.separator, d.trims = "\t", true
	case "default":
	case "rfc-4180", "excel":
		if p.kind == "CSVReader" {
			p.n.note(p.at, "%s: a flow skips an empty line, of which this format makes a record of nulls", p.name)
		}
	default:
		p.fault("CSV Format", "%s cannot be translated: want a custom format, RFC 4180, Excel or tabs", format)
	}
	p.seen("Value Separator", "Record Separator", "Null String", "Trim Fields", "Quote Character", "Escape Character", "Comment Marker", "Quote Mode")
	return d
}

// cell returns the value of a cell that has lost its quotes.
func (d csvDialect) cell(text string) string {
	if d.trims {
		text = "regexp_replace(" + text + `, '^\\s+|\\s+$', '')`
	}
	if d.null != "" {
		text = "nullif(" + text + ", " + sqlText(d.null) + ")"
	}
	return "nullif(" + text + ", '')"
}

// A csvReader is a CSVReader with its settings.
type csvReader struct {
	*processor
	csvDialect
	fields         []schemaField // nil: the header has the names
	header, infers bool
	byName         bool // the header says which column is which field
}

func (n *nifi) csvReaderOf(s *processor, w *way) csvReader {
	r := csvReader{processor: s, csvDialect: s.dialect(w), fields: n.schema(s, w, "infer-schema", "csv-header-derived")}
	r.infers = s.text("infer-schema", "schema-access-strategy", "Schema Access Strategy") == "infer-schema"
	r.header = s.text("false", "Skip Header Line", "Treat First Line as Header") == "true" || r.fields == nil
	r.byName = s.text("false", "ignore-csv-header", "Ignore CSV Header Column Names") == "false" && r.header || r.fields == nil
	s.checkTimeFormats(!r.infers)
	n.note(s.at, "%s: a backslash in CSV escapes nothing in a flow", s.name)
	return r
}

// read makes a row of each record that p gets.
func (r csvReader) read(p *processor, w *way) {
	w.timesKnown = true
	if p.family() == "ConsumeKafkaRecord" {
		w.text = "line"
	}
	switch {
	case w.opaque:
		w.conform(p, r.processor, r.fields, w.fieldValue)
	case w.text != "":
		r.readText(p, w)
	case w.format == "CSV":
		r.readWritten(p, w)
	default:
		r.readFiles(p, w)
	}
	w.csvReader = r.processor
}

// readFiles makes the source read CSV.
func (r csvReader) readFiles(p *processor, w *way) {
	if w.lineSplit != nil && w.lineSplit.repeatsHeader() != r.header {
		p.fault("", "%s and %s disagree on whether each split has a header: correct the Header Line Count", w.lineSplit.name, r.name)
	}
	options := "csv, separator: " + quoted(r.separator)
	if charset := r.word("csvutils-character-set", "Character Set"); charset != "" && !strings.EqualFold(charset, "UTF-8") {
		options += ", encoding: " + quoted(charset)
	}
	if r.header {
		if !r.byName {
			options += ", header_names: " + quotedList(r.names())
		}
		options += fmt.Sprintf(", trim: %t, infer_types: %t", r.trims, r.infers)
		if r.null != "" {
			options += ", null_value: " + quoted(r.null)
		}
		w.setFileFormat(p, options)
		w.conform(p, r.processor, r.fields, w.fieldValue)
		return
	}
	var declared []field
	for _, f := range r.fields {
		declared = append(declared, field{f.name, "string?"})
	}
	w.setFileFormat(p, options+", header: false, fields: "+fieldMap(declared))
	w.conform(p, r.processor, r.fields, func(name ...string) string { return r.cell(sqlName(name[0])) })
}

func (r csvReader) names() (names []string) {
	for _, f := range r.fields {
		names = append(names, f.name)
	}
	return names
}

// readWritten reads the output of a CSV writer, for which the flow still has the rows.
func (r csvReader) readWritten(p *processor, w *way) {
	matched := r.header == w.header && r.separator == w.separator && (r.byName || slices.Equal(r.names(), w.columns))
	if !matched || r.fields == nil && w.csvReader != r.processor {
		p.fault("", "it reads the CSV of %s: give %s a schema, and the writer's header and separator", w.writer.name, r.name)
	}
	w.conform(p, r.processor, r.fields, func(name ...string) string { return r.cell("cast(" + w.fieldValue(name...) + " as string)") })
}

// readText reads messages, or lines that a processor has changed.
func (r csvReader) readText(p *processor, w *way) {
	if r.header {
		p.fault("", "a flow reads CSV with a header only from unchanged files: for other content, %s needs a schema and no header", r.name)
		return
	}
	separator := regexp.QuoteMeta(r.separator)
	cell := `(?:"(?:[^"]|"")*")?[^` + separator + `\r\n]*`
	if w.bodies {
		w.splitMatches(p, cell+"(?:"+separator+cell+")*")
	}
	w.add("where: " + quoted(w.text+" <> ''"))
	cells := w.store("cells", fmt.Sprintf("regexp_extract_all(concat(%s, %s), %s, 1)", w.text, sqlText(r.separator), sqlText("("+cell+")"+separator)))
	w.conform(p, r.processor, r.fields, func(name ...string) string {
		text := fmt.Sprintf("try_element_at(%s, %d)", cells, 1+slices.IndexFunc(r.fields, func(f schemaField) bool { return f.name == name[0] }))
		return r.cell(fmt.Sprintf(`if(startswith(%s, '"'), regexp_replace(substring(%[1]s, 2), '"("?)', '$1'), %[1]s)`, text))
	})
}

// writeCSV takes the settings of a CSVRecordSetWriter.
func (n *nifi) writeCSV(s *processor, w *way) {
	d := s.dialect(w)
	if d.null != "" {
		s.fault("Null String", "a flow writes null as an empty value: use coalesce in a step")
	}
	if d.trims {
		n.note(s.at, "%s: a flow does not trim the values that it writes", s.name)
	}
	w.header, w.separator = s.text("true", "Include Header Line") == "true", d.separator
}

// csvOptions returns those of the sink p.
func (w *way) csvOptions(p *processor) string {
	options := fmt.Sprint(", format: csv, header: ", w.header)
	if w.separator != "," {
		options += ", separator: " + quoted(w.separator)
	}
	if w.columns == nil && w.header {
		p.n.note(p.at, "%s: without a schema, the columns of CSV can be in another order than in NiFi", p.name)
		return options + ", infer_columns: true"
	}
	w.needColumns(p)
	return options
}
