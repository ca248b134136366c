package from

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// csvValues match the texts that NiFi takes for values of a type.
var csvValues = map[string]string{"int": integerText, "long": integerText, "float": floatText, "double": floatText, "boolean": `(?i)^(true|false)$`}

const integerText, floatText = `^[-+]?0*\d{1,19}$`, `^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$|^[-+]?(NaN|Infinity)$`

// validate translates ValidateRecord from CSV to CSV. The rows keep all fields as text, so they can hold invalid values.
func (n *nifi) validate(p *processor, w *way) map[string]string {
	reader, writer := p.service([]string{"CSVReader"}, readerProperties...), p.service([]string{"CSVRecordSetWriter"}, writerProperties...)
	other := p.text("", "invalid-record-writer", "Record Writer for Invalid Records")
	if p.readerKind() != "CSVReader" || writer == nil || other != "" && n.services[other] != writer {
		p.fault("", "want a CSVReader, and one CSVRecordSetWriter for valid and invalid records: or write the checks as where steps")
		return nil
	}
	r := n.csvReaderOf(reader, w)
	schema := slices.Clone(r.fields)
	for _, own := range [][]schemaField{n.schema(p, w, "reader-schema"), n.schema(writer, w, "inherit-record-schema")} {
		if schema == nil || own != nil && !reflect.DeepEqual(own, schema) {
			p.fault("", "want one declared schema for the reader, the validation and the writer")
		}
	}
	var values []field
	checks := []string{"true"}
	for i, f := range schema {
		if !slices.Contains(plainTypes, f.kind) || f.symbols != nil || f.fallback != "" {
			p.fault("", "the field %s cannot be validated: want a string, a number or a boolean without a default", f.name)
		}
		r.fields[i].kind = "string"
		value := sqlName(f.name)
		if f.required {
			checks = append(checks, value+" is not null")
		}
		if f.kind != "string" {
			typed := typedOrNull(value, f.kind)
			checks = append(checks, "("+value+" is null or "+typed+" is not null)")
			value = "coalesce(cast(" + typed + " as string), " + value + ")"
		}
		values = append(values, field{f.name, value})
	}
	w.dropFile(p)
	r.read(p, w)
	w.project(p, values)
	w.format, w.writer, w.grouped = "CSV", p, p
	n.writeCSV(writer, w)
	valid := strings.Join(checks, " and ")
	return map[string]string{"valid": valid, "invalid": "not (" + valid + ")"}
}

// typedOrNull returns the value of a text, or null if it is not one of a type.
func typedOrNull(text, kind string) string {
	text = fmt.Sprintf("if(regexp_like(%s, %s), %[1]s, null)", text, sqlText(csvValues[kind]))
	if limit := map[string]uint64{"int": 1 << 31, "long": 1 << 63}[kind]; limit > 0 {
		text = fmt.Sprintf("if(cast(%s as decimal(20,0)) between -%d.0 and %d.0, %[1]s, null)", text, limit, limit-1)
	}
	return "cast(" + text + " as " + kind + ")"
}
