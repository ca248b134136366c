package dialect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

func recordFunctions() []*function {
	return []*function{{
		names: "from_json", args: "json string, schema string, [options map]", result: "type of the schema",
		label: showing(1),
		doc:   "Parses JSON.", example: `from_json('{"a": 1}', 'a INT')`,
		bind: func(c *call) value {
			t := c.schema(1)
			if t.Primitive() || !hasTextKeys(t) {
				c.fail(c.args[1].at, TypeMismatch, "from_json makes a STRUCT, an ARRAY or a MAP, and the keys of maps are strings")
			}
			return apply(c.name, t, c.withOptions(2, t)...)
		},
		kernel: ofRecordBatches(2, jsonRows),
	}, {
		names: "to_json", args: "x any, [options map]", returns: text, label: showing(1),
		doc: "Writes an array, a map, a struct or a variant as JSON.", example: "to_json(map('a', 1))",
		bind: func(c *call) value {
			t := c.args[0].t
			if t.Primitive() {
				c.fail(c.args[0].at, TypeMismatch, "to_json needs an ARRAY, a MAP or a STRUCT, not a value of type %s", typeName(t))
			}
			return apply(c.name, text, c.withOptions(1, t)...)
		},
		kernel: ofRecords(1, toJSON),
		flow: ofScalars("j", text, func(a []column.Scalar) (column.Scalar, error) {
			t, err := jsonOf(a[0])
			return column.TextOf(string(t)), err
		}).direct(flowJSONKernel, column.KindList, column.KindMap, column.KindStruct),
	}, {
		names: "schema_of_json", args: "json text, [options map]", returns: text, nulls: neverNull, label: showing(1),
		doc: "Returns the schema of a constant JSON text.", example: "schema_of_json('[1]')",
		bind: schemaOf(sampler.json),
	}, {
		names: "from_csv", args: "csv string, schema string, [options map]", result: "struct", nulls: nullIfFirst,
		label: showing(1),
		doc:   "Parses a line of CSV.", example: "from_csv('1,x', 'a INT, b STRING')",
		bind: func(c *call) value {
			t := c.recordType(c.schema(1))
			if slices.ContainsFunc(t.Fields, func(f column.Field) bool { return !f.Type.Primitive() }) {
				c.fail(c.args[1].at, expr.Unsupported, "from_csv cannot read the nested fields of %s", typeName(t))
			}
			return apply(c.name, t, c.withOptions(2, t)...)
		},
		kernel: ofRecords(2, fromCSV),
	}, {
		names: "to_csv", args: "struct any, [options map]", returns: text, label: showing(1),
		doc: "Writes a struct as a line of CSV.", example: "to_csv(struct(1, 'x'))",
		bind:   (*call).writeRecord,
		kernel: ofRecords(1, toCSV),
	}, {
		names: "schema_of_csv", args: "csv text, [options map]", returns: text, nulls: neverNull, label: showing(1),
		doc: "Returns the schema of a constant line of CSV.", example: "schema_of_csv('1,x')",
		bind: schemaOf(sampler.csv),
	}}
}

func hasTextKeys(t *column.Type) bool {
	return !anyPart(t, func(t *column.Type) bool { return t.Key != nil && !isText(t.Key) })
}

func (c *call) recordType(t *column.Type) *column.Type {
	if t.Fields == nil || anyPart(t, (*column.Type).IsVariant) {
		c.fail(c.x, expr.Unsupported, "%s needs a STRUCT without variants, not %s", c.name, typeName(t))
	}
	return t
}

func (c *call) writeRecord() value {
	return apply(c.name, text, c.withOptions(1, c.recordType(c.args[0].t))...)
}

// schema returns the type in a constant argument: a type of SQL, a list of columns, or Spark's JSON of a type.
func (c *call) schema(i int) *column.Type {
	source, at := c.word(i), c.args[i].at
	if strings.HasPrefix(strings.TrimSpace(source), "{") {
		t := new(column.Type)
		c.check(at, InvalidConstant, t.UnmarshalJSON([]byte(source)))
		return withoutAnnotations(t)
	}
	written, err := syntax.ParseType(source, syntax.Spark)
	if err != nil {
		written = &syntax.Type{Name: "struct"}
		written.Fields, err = syntax.ParseColumns(source, syntax.Spark)
	}
	c.check(at, InvalidConstant, err)
	t, err := Spark.Type(written)
	c.check(at, expr.UnknownType, err)
	return t
}

// withoutAnnotations returns a type whose parts are nullable and have no metadata.
func withoutAnnotations(t *column.Type) *column.Type {
	return cmp.Or(commonNested(t, t, func(part, _ *column.Type) *column.Type { return withoutAnnotations(part) }), t)
}

// knownOptions has the options of the functions whose names match a pattern, and the values that they take.
var knownOptions = []struct{ functions, names, takes string }{
	{"*", "dateFormat timestampFormat timestampNTZFormat", "a date pattern"},
	{"*", "timeZone", "a time zone"},
	{"*", "mode", "PERMISSIVE or FAILFAST"},
	{"*", "columnNameOfCorruptRecord", "a name"},
	{"*", "multiLine", "true or false"},
	{"*", "encoding charset", "UTF-8"},
	{"*_json", "allowComments allowSingleQuotes allowUnquotedFieldNames allowUnquotedControlChars", "true or false"},
	{"*_json", "allowNumericLeadingZeros allowNonNumericNumbers allowBackslashEscapingAnyCharacter", "true or false"},
	{"*_json", "primitivesAsString prefersDecimal inferTimestamp dropFieldIfAllNull", "true or false"},
	{"*_json", "ignoreNullFields pretty sortKeys", "true or false"},
	{"*_csv", "sep delimiter", "a separator"},
	{"*_csv", "quote escape", "at most one character"},
	{"*_csv", "nullValue emptyValue", "a string"},
	{"*_csv", "quoteAll escapeQuotes ignoreLeadingWhiteSpace ignoreTrailingWhiteSpace", "true or false"},
	{"*_csv", "preferDate header inferSchema enforceSchema", "true or false"},
	{"*_xml", "rowTag valueTag arrayElementName", "a name"},
	{"*_xml", "attributePrefix nullValue declaration", "a string"},
	{"*_xml", "excludeAttribute ignoreSurroundingSpaces", "true or false"},
}

// withOptions returns the arguments of a function of records of a type, with names and values in place of the constant
// map at a position. It adds what the scope says about timestamps and variants.
func (c *call) withOptions(at int, t *column.Type) []value {
	args, given := slices.Clone(c.args[:at]), recordOptions{}
	add := func(name, value string) {
		given[name], args = value, append(args, textLiteral(name), textLiteral(value))
	}
	if len(c.args) > at {
		options, ok := c.args[at].constant()
		if !ok {
			c.fail(c.args[at].at, expr.WrongArguments, "the options of %s must be a constant map", c.name)
		}
		names, values, err := options.Parts()
		c.check(c.args[at].at, InvalidConstant, err)
		for i, name := range names {
			last := lastSpelling(c.args[at].at, name)
			if c.warn != nil && last != "" && last != name {
				c.warn(fmt.Sprintf("the option %s is given twice, and %s counts: remove the other", name, last))
				continue
			}
			_, twice := given[strings.ToLower(name)]
			if twice { // Spark takes the last one, and the order of a constant map is lost.
				c.fail(c.args[at].at, InvalidConstant, "the option %s is given twice", name)
			}
			if values[i].Kind == column.NullScalar {
				c.sparkRefuses(c.args[at].at, "the option %s is null: leave it out", name)
			}
			c.checkOption(c.args[at].at, name, values[i].Text())
			add(strings.ToLower(name), values[i].Text())
		}
	}
	if at := given.corruptField(t); at >= 0 && strings.HasPrefix(c.name, "from_") && !isText(t.Fields[at].Type) {
		c.fail(c.x, TypeMismatch, "the field %s gets malformed records, and must be a STRING", t.Fields[at].Name)
	}
	if given["timezone"] == "" && !c.InUTC() {
		add("timezone", c.Zone)
	}
	if !c.plainVariants && anyPart(t, (*column.Type).IsVariant) {
		add("variants", "exact")
	}
	return args
}

func (c *call) checkOption(at syntax.Node, name, given string) {
	v, takes, valid := textLiteral(given), "", true
	v.at = at
	for _, o := range knownOptions {
		if strings.HasSuffix(c.name, o.functions[1:]) && column.ContainsFold(strings.Fields(o.names), name) {
			takes = o.takes
		}
	}
	switch takes {
	case "":
		c.fail(at, expr.Unsupported, "%s does not support the option %s: docs/reference/functions.md lists the options",
			c.name, name)
	case "a date pattern":
		c.argument(c.name, v, 'f')
	case "a time zone":
		c.argument(c.name, v, 'z')
	case "a name":
		valid = given != ""
	case "a separator":
		valid = validSeparator().MatchString(given)
	case "at most one character":
		valid = len(utf16.Encode([]rune(given))) <= 1
	case "a string":
	default:
		valid = slices.Contains(strings.Split(strings.ToLower(takes), " or "), strings.ToLower(given))
	}
	const message = "the option %s of %s takes %s, not %q"
	switch {
	case valid:
	case column.ContainsFold([]string{"sep", "delimiter", "ignoreNullFields"}, name):
		c.sparkRefuses(at, message, name, c.name, takes, given)
	default:
		c.fail(at, InvalidConstant, message, name, c.name, takes, given)
	}
}

// recordOptions are the options of a function of records, by their names in lower case.
type recordOptions map[string]string

// A recordFunc appends the result for a value that is not null.
type recordFunc func(out *column.Vector, c cell, o recordOptions) error

// ofRecords is a kernel of one value. From a position on, its arguments are the names and values of constant options.
func ofRecords(at int, row recordFunc) kernel {
	return ofRecordBatches(at, func(*column.Vector, int, recordOptions) recordFunc { return row })
}

// ofRecordBatches is ofRecords with a function that is prepared for each batch of n values.
func ofRecordBatches(at int, prepare func(out *column.Vector, n int, o recordOptions) recordFunc) kernel {
	return ofColumns(at, maxParts, func(c *expr.ColumnCall) error {
		o := recordOptions{}
		for k := len(c.Args) - 2; k >= at && c.Len > 0; k -= 2 {
			o[c.Args[k].StringAt(0)] = c.Args[k+1].StringAt(0)
		}
		row := prepare(c.Out, c.Len, o)
		for i := range c.Len {
			if c.Args[0].Null(i) {
				c.Out.AppendNull()
			} else if err := row(c.Out, cell{c.Args[0], i}, o); err != nil {
				return err
			}
		}
		return nil
	})
}

func (o recordOptions) is(name, value string) bool { return strings.EqualFold(o[name], value) }

// or returns an option that may be empty, or its default.
func (o recordOptions) or(name, byDefault string) string {
	if value, ok := o[name]; ok {
		return value
	}
	return byDefault
}

var localTimes = regex.Cached(spark.LocalTimeOf)

func (o recordOptions) zone() *spark.LocalTime {
	if o["timezone"] == "" {
		return spark.UTC
	}
	zone, _ := localTimes(o["timezone"]) //nolint:errcheck // the binder has checked it
	return zone
}

func (o recordOptions) corruptName() string {
	return o.or("columnnameofcorruptrecord", "_corrupt_record")
}

// corruptField returns the position of the field that gets the text of a malformed record, or -1.
func (o recordOptions) corruptField(t *column.Type) int {
	name := o.corruptName()
	return slices.IndexFunc(t.Fields, func(f column.Field) bool { return f.Name == name })
}

// finish applies the mode to the record that was appended last.
func (o recordOptions) finish(out *column.Vector, malformed bool, record string) error {
	if malformed && o.is("mode", "FAILFAST") {
		return fmt.Errorf("%.80q does not have the schema, and the mode is FAILFAST", record)
	}
	if at := o.corruptField(out.Type); at >= 0 {
		out.Children[at].Truncate(out.Len - 1)
		if !malformed || record == "" {
			return putNull(out.Children[at])
		}
		out.Children[at].AppendString(record)
	}
	return nil
}

var (
	datePatterns = regex.Cached(spark.ParsePattern)
	timeOptions  = map[column.Kind]struct{ name, written string }{
		column.KindDate:         {"dateformat", "yyyy-MM-dd"},
		column.KindTimestamp:    {"timestampformat", "yyyy-MM-dd'T'HH:mm:ss.SSSXXX"},
		column.KindTimestampNTZ: {"timestampntzformat", "yyyy-MM-dd'T'HH:mm:ss.SSS"},
	}
)

// timePattern returns the pattern that the options have for a type, or "".
func (o recordOptions) timePattern(t *column.Type) string {
	if t.Kind <= column.KindDecimal {
		return ""
	}
	return o[timeOptions[t.Kind].name]
}

// parse reads the text of a field.
func (o recordOptions) parse(text string, t *column.Type) (column.Scalar, bool) {
	zone := spark.UTC
	if isInstant(t) {
		zone = o.zone()
	}
	if pattern := o.timePattern(t); pattern != "" {
		signs, _ := datePatterns(pattern) //nolint:errcheck // the binder has checked it
		at, err := zone.ParseTime(text, pattern, signs)
		return ofTime(at.UnixMicro()), err == nil
	}
	if t.Kind == column.KindDecimal {
		text = strings.ReplaceAll(text, ",", "")
	}
	x, ok := zone.ReadText(text, t)
	switch x.Kind {
	case column.BoolScalar:
		return x, ok && strings.EqualFold(text, x.Text())
	case column.IntScalar, column.DecimalScalar:
		return x, ok && text == strings.TrimSpace(text)
	default:
		return x, ok
	}
}

// format writes a primitive value that is not null.
func (o recordOptions) format(c cell) (string, error) {
	option, isTime := timeOptions[c.v.Type.Kind]
	switch {
	case isTime:
		signs, err := datePatterns(cmp.Or(o[option.name], option.written))
		x, _ := c.scalar().Cast(timestamp)
		at := time.UnixMicro(x.Int).UTC()
		if c.v.Type.Kind == column.KindTimestamp {
			at = at.In(o.zone().Location())
		}
		return string(spark.AppendTime(nil, at, signs)), err
	case c.v.Type.Kind == column.KindBinary:
		return fmt.Sprintf("[% X]", c.v.Bytes(c.i)), nil
	case c.v.Type.Kind == column.KindDecimal:
		return string(appendBigDecimal(nil, c.scalar().Text())), nil
	}
	return string(appendDisplay(nil, c)), nil
}

// lastSpelling returns the last key of map('k', v, ..) that equals a name in any letter case. It returns "" unless the
// options are written in that form.
func lastSpelling(options syntax.Node, name string) (last string) {
	call, ok := options.(*syntax.Call)
	if !ok || functionName(call) != "MAP" {
		return ""
	}
	for i := 0; i < len(call.Args); i += 2 {
		key, ok := call.Args[i].(*syntax.Literal)
		if !ok {
			return ""
		}
		if strings.EqualFold(key.Value, name) {
			last = key.Value
		}
	}
	return last
}
