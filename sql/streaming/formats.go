package streaming

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// formats are those of the records of a table.
type formats struct {
	value, key  *plan.Format // nil where the connector decides, or the key has no columns
	needsFields bool         // a record that lacks a field is a bad one

	kafka, writes bool // what the endpoint is

	plainDebezium bool // as the dialect has it
	truncates     bool // a table with a key applies Debezium's truncations
}

// readFormats takes the options that say how rows are written in records.
func (e *endpoint) readFormats(t *table, sink bool) {
	e.kafka, e.writes = t.flavor.connector == "kafka", sink
	fields := t.recorded
	if t.flavor.connector == "kafka" {
		fields = e.readKeyFormat(t)
	}
	prefix, named := "", e.take("format")
	if t.flavor.connector == "kafka" {
		if other := e.take("value.format"); other != nil && named != nil && other.Value != named.Value {
			e.fail(other, "'format' and 'value.format' exclude each other")
		} else if other != nil && named == nil {
			prefix, named = "value.", other
		}
	}
	if named != nil && (named.Value == "parquet" || named.Value == "avro") && t.connector == "filesystem" {
		e.set(e.values, "format", named, named.Value)
		if named.Value == "avro" {
			e.readAvroSchema("avro.schema")
		}
		return
	}
	if t.Syntax.PartitionBy != nil { // their values are in the names of the folders
		fields = column.NewSchema(fields...).Without(syntax.Names(t.Syntax.PartitionBy)).Fields
		if len(fields) == 0 {
			e.fail(named, "every column is in PARTITIONED BY: at least one must remain for the files")
			return
		}
	}
	e.value = e.format(prefix, cmp.Or(named, &syntax.Option{Span: t.at.Pos(), Value: record.JSON}), fields)
	if o := e.take("envelope"); o != nil {
		e.fail(o, "a table reads change events with 'format' = 'debezium-json' or 'debezium-avro-confluent': remove 'envelope'")
	}
	switch {
	case e.value.Name != record.Debezium:
	case t.flavor.upserts:
		e.fail(named, "debezium-json has its own updates and deletes: use 'connector' = 'kafka'")
	case len(fields) < len(t.recorded):
		e.fail(named, "a change in debezium-json has all columns: remove 'value.fields-include'")
	case sink && e.value.Wrapped:
		e.fail(named, "debezium-json is written without its schema: remove 'debezium-json.schema-include'")
	}
}

// readKeyFormat takes the options of Kafka's keys, and returns the fields of the value.
func (e *endpoint) readKeyFormat(t *table) []column.Field {
	named, listed, prefix := e.take("key.format"), e.take("key.fields"), e.text("key.fields-prefix", "")
	exceptKey := e.choice("value.fields-include", "ALL", "EXCEPT_KEY") == "EXCEPT_KEY"
	names := t.Key
	switch {
	case t.flavor.upserts && listed != nil:
		e.fail(listed, "the key of upsert-kafka is the PRIMARY KEY: remove 'key.fields'")
	case t.flavor.upserts && (names == nil || named == nil):
		e.fail(nil, "upsert-kafka needs a PRIMARY KEY and 'key.format', such as 'json' or 'raw'")
		return t.recorded
	case t.flavor.upserts:
	case named == nil && listed == nil && !exceptKey && prefix == "":
		return t.recorded
	case named == nil || listed == nil || splitList(listed.Value) == nil:
		e.fail(cmp.Or(named, listed), "the options of Kafka's key need both 'key.format' and 'key.fields'")
		return t.recorded
	default:
		names = splitList(listed.Value)
	}
	var key []column.Field
	for _, name := range names {
		i := column.FieldIndex(t.recorded, name)
		if i < 0 || !strings.HasPrefix(t.recorded[i].Name, prefix) {
			e.fail(listed, "the key field %s is no physical column of %s, or lacks the 'key.fields-prefix'", name, t.Name)
			return t.recorded
		}
		key = append(key, t.recorded[i])
	}
	if named == nil || key == nil {
		e.fail(listed, "Kafka's key needs 'key.format' and at least one field")
		return t.recorded
	}
	if e.key = e.format("key.", named, key); e.key.Name == record.Debezium {
		e.fail(named, "the format of a key is json, csv or raw")
	}
	if e.key.Prefix = prefix; prefix != "" && !exceptKey {
		e.fail(named, "'key.fields-prefix' needs 'value.fields-include' = 'EXCEPT_KEY'")
	}
	return slices.DeleteFunc(slices.Clone(t.recorded), func(f column.Field) bool { return exceptKey && column.FieldIndex(key, f.Name) >= 0 })
}

// format takes the options of the format that an option names. Their keys start with prefix and the format's name.
func (e *endpoint) format(prefix string, named *syntax.Option, fields []column.Field) *plan.Format {
	f := &plan.Format{Name: named.Value, Fields: fields}
	switch prefix += f.Name + "."; f.Name {
	case record.JSON, record.Debezium:
		f.IgnoreErrors = e.flag(prefix + "ignore-parse-errors")
		f.ISOTimes = e.choice(prefix+"timestamp-format.standard", "SQL", "ISO-8601") != "SQL"
		f.OmitNulls = e.flag(prefix + "encode.ignore-null-fields")
		e.flag(prefix + "encode.decimal-as-plain-number") // they never have an exponent
		e.flag(prefix + "decode.json-parser.enabled")
		e.choice(prefix+"map-null-key.mode", "FAIL")
		if f.Name == record.Debezium {
			f.Wrapped = e.flag(prefix + "schema-include")
			e.readDebezium(prefix, f)
			e.readEncodings(prefix, f)
		} else if e.flag(prefix + "fail-on-missing-field") {
			e.needsFields = true
		}
	case record.CSV:
		e.readCSV(prefix, f, named)
	case record.Raw:
		e.choice(prefix+"charset", "UTF-8")
		e.choice(prefix+"endianness", "big-endian")
		if len(fields) != 1 || sqlformat.RawWidth(fields[0].Type) < 0 {
			e.fail(named, "the format raw is for one column: a string, bytes, a boolean, an integer, a float or a double")
		}
	default:
		if schemaFormats[f.Name] != "" {
			e.readSchemaFormat(prefix, f, named)
			break
		}
		e.reject(named, errors.New("that format is not supported: use json, csv, raw, debezium-json, "+
			"avro-confluent, debezium-avro-confluent, protobuf-confluent or json-confluent"))
		e.takeAll(func(o *syntax.Option) bool { return strings.HasPrefix(o.Key, prefix) })
	}
	return f
}

func (e *endpoint) readCSV(prefix string, f *plan.Format, named *syntax.Option) {
	f.IgnoreErrors, f.Comments = e.flag(prefix+"ignore-parse-errors"), e.flag(prefix+"allow-comments")
	f.Delimiter = strings.ReplaceAll(e.text(prefix+"field-delimiter", ","), `\t`, "\t")
	if f.Quote = e.text(prefix+"quote-character", `"`); e.flag(prefix + "disable-quote-character") {
		f.Quote = ""
	}
	if f.Delimiter == "" || len(f.Quote) > 1 || f.Quote == f.Delimiter {
		e.fail(named, "csv needs a field delimiter, and another character as its quote")
	}
	if !e.kafka && e.flag(prefix+"ignore-first-line") && !e.writes { // of Flink 1.10
		e.set(e.values, "skip_lines", nil, "1")
	}
	if o := e.take(prefix + "null-literal"); o != nil {
		f.Null = &o.Value
	}
	for _, field := range f.Fields {
		if !field.Type.Primitive() {
			e.fail(named, "the column %s is a %s, which has no place in a CSV line: use json", field.Name, field.Type)
		}
	}
}

// readDebezium takes the options that Debezium's events have in JSON and in Avro.
func (e *endpoint) readDebezium(prefix string, f *plan.Format) {
	choices := []string{"true", "false"} // the first is the default
	if e.plainDebezium {
		slices.Reverse(choices)
	}
	f.LogicalTypes = e.choice(prefix+"logical-types", choices...) == "true" && !e.writes
	e.truncates = e.choice(prefix+"apply-truncates", choices...) == "true"
}

func (e *endpoint) readEncodings(prefix string, f *plan.Format) {
	o := e.take(prefix + "encodings")
	if o == nil {
		return
	}
	f.Encodings = map[string]string{}
	for _, entry := range splitList(o.Value) {
		name, encoding, _ := strings.Cut(entry, "=")
		name, encoding = strings.TrimSpace(name), strings.TrimSpace(encoding)
		e.reject(o, debezium.CheckEncoding(f.Fields, name, encoding))
		f.Encodings[name] = encoding
	}
}

// warnOfKeylessChangelog warns of a query that reads Debezium's events as retractions.
func (c *compiler) warnOfKeylessChangelog(t *table, op plan.Scan) {
	if op.Retracts && op.Format != nil && op.Format.Name == record.Debezium {
		c.warn(t.at, "the changelog %s has no key, so an event that Debezium repeats counts twice, "+
			"and a TRUNCATE is a bad record: add PRIMARY KEY (..) NOT ENFORCED", t.Name)
	}
}
