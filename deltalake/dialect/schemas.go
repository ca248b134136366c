package dialect

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

// This file infers the types of sample values, for schema_of_json and its relatives.

// mergedSchema returns the type of the values of two inferred types, with fallback where they conflict.
func mergedSchema(a, b, fallback *column.Type) *column.Type {
	switch {
	case a.IsVoid() || b.IsVoid() || a.Equal(b):
	case isDecimal(a) && !isFloating(b) && isNumber(b), isDecimal(b) && isInteger(a):
		if Spark.CommonType(a, b).Scale < max(a.Scale, b.Scale) {
			return double
		}
	case a.Kind == column.KindFloat && isInteger(b), isInteger(a) && b.Kind == column.KindFloat:
		return float
	case a.Kind != b.Kind || a.IsVariant() || b.IsVariant():
	case a.Kind == column.KindList:
		return column.ListOf(mergedSchema(a.Elem, b.Elem, fallback))
	case a.Kind == column.KindStruct:
		t := column.StructOf(slices.Clone(a.Fields)...)
		for _, f := range b.Fields {
			if at := slices.IndexFunc(a.Fields, func(g column.Field) bool { return g.Name == f.Name }); at >= 0 {
				t.Fields[at].Type = mergedSchema(t.Fields[at].Type, f.Type, fallback)
			} else {
				t.Fields = append(t.Fields, f)
			}
		}
		return sortedFields(t)
	}
	return cmp.Or(Spark.CommonType(a, b), fallback)
}

func sortedFields(t *column.Type) *column.Type {
	slices.SortStableFunc(t.Fields, func(a, b column.Field) int { return strings.Compare(a.Name, b.Name) })
	return t
}

// prunedSchema puts a type in place of void, and leaves out empty structs and what has no name. It may return nil.
func prunedSchema(t, ofNull *column.Type) *column.Type {
	switch {
	case t.IsVoid():
		return ofNull
	case t.Primitive():
		return t
	case t.Kind == column.KindList:
		if element := prunedSchema(t.Elem, ofNull); element != nil {
			return column.ListOf(element)
		}
	}
	var fields []column.Field
	for _, f := range t.Fields {
		if pruned := prunedSchema(f.Type, ofNull); pruned != nil && f.Name != "" {
			fields = append(fields, column.Col(f.Name, pruned))
		}
	}
	if fields == nil {
		return nil
	}
	return column.StructOf(fields...)
}

var plainName = regex.Lazy(`^[a-zA-Z_]\w*$`)

// schemaText writes a type, in which structs have a keyword.
func schemaText(t *column.Type, keyword string) string {
	switch {
	case t.Primitive() || t.IsVariant():
		return strings.ToUpper(sparkTypeName(t))
	case t.Kind == column.KindList:
		return "ARRAY<" + schemaText(t.Elem, keyword) + ">"
	}
	var fields []string
	for _, f := range t.Fields {
		if !plainName().MatchString(f.Name) {
			f.Name = syntax.QuoteName(f.Name, syntax.Spark)
		}
		fields = append(fields, f.Name+": "+schemaText(f.Type, keyword))
	}
	return keyword + "<" + strings.Join(fields, ", ") + ">"
}

// A sampler infers the type of a constant argument.
type sampler struct {
	*call   // nil for the records of files
	options recordOptions
}

// schemaOf binds a function that returns the type of its constant argument.
func schemaOf(infer func(s sampler, sample string) *column.Type) func(*call) value {
	return func(c *call) value {
		s := sampler{c, recordOptions{}}
		for pair := range slices.Chunk(c.withOptions(1, timestamp)[1:], 2) {
			s.options[pair[0].e.Val.Str] = pair[1].e.Val.Str
		}
		return textLiteral(schemaText(infer(s, c.word(0)), "STRUCT"))
	}
}

func (s sampler) json(sample string) *column.Type {
	if strings.TrimSpace(sample) == "" {
		return text
	}
	lenient := s.options.jsonSyntax()
	lenient.nonFinite = infiniteNumber
	first := lenient.first([]byte(sample))
	if first == nil {
		s.fail(s.args[0].at, InvalidConstant, "%.80q is not JSON", sample)
	}
	t, ofNull := s.jsonValue(first), text
	if s.options.is("dropfieldifallnull", "true") {
		ofNull = nil
	}
	switch pruned := prunedSchema(t, ofNull); {
	case pruned != nil:
		return pruned
	case t.Kind == column.KindStruct:
		return column.StructOf()
	case t.Kind == column.KindList && t.Elem.Kind == column.KindStruct:
		return column.ListOf(column.StructOf())
	}
	return text
}

const infiniteNumber = "1e999"

func (s sampler) jsonValue(value []byte) *column.Type {
	switch value[0] {
	case 'n':
		return column.VoidType()
	case '"':
		content := string(unquote(value))
		switch {
		case content == "":
			return column.VoidType()
		case s.options.is("prefersdecimal", "true") && s.decimal(content) != nil:
			return s.decimal(content)
		case s.options.is("infertimestamp", "true") && s.reads(content, timestamp):
			return timestamp
		}
		return text
	case '[':
		element := column.VoidType()
		for _, part := range jsonMembers(value) {
			element = mergedSchema(element, s.jsonValue(part), text)
		}
		return column.ListOf(element)
	case '{':
		t := column.StructOf()
		for key, part := range jsonMembers(value) {
			t.Fields = append(t.Fields, column.Col(string(unquote(key)), s.jsonValue(part)))
		}
		return sortedFields(t)
	}
	switch number := string(value); {
	case s.options.is("primitivesasstring", "true"):
		return text
	case value[0] == 't' || value[0] == 'f':
		return boolean
	case s.reads(number, bigint):
		return bigint
	case !strings.ContainsAny(number, ".eE") || s.options.is("prefersdecimal", "true"):
		return cmp.Or(s.decimal(number), double)
	}
	return double
}

var decimalNumber = regex.Lazy(`^[+-]?(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d{1,9}))?$`)

// decimal returns the narrowest decimal type of a number as it is written, or nil.
func (s sampler) decimal(number string) *column.Type {
	m := decimalNumber().FindStringSubmatch(number)
	if m == nil || m[1]+m[2] == "" {
		return nil
	}
	exponent, _ := strconv.Atoi(m[3]) //nolint:errcheck // 0 if it is absent
	scale := len(m[2]) - exponent
	precision := max(len(strings.TrimLeft(m[1]+m[2], "0")), scale, 1)
	switch {
	case precision > column.MaxPrecision, scale < 0 && s.call == nil:
		return nil
	case scale < 0:
		s.fail(s.args[0].at, InvalidConstant, "no decimal type has the exponent of %s: leave out prefersDecimal", number)
	}
	return column.DecimalOf(precision, scale)
}

var timeAlone = regex.Lazy(`^T?\d\d?:\d`)

func isISODate(field string) bool {
	const form = "0000-00-00"
	ok := len(field) == len(form)
	for i := 0; ok && i < len(form); i++ {
		ok = field[i] == form[i] || form[i] == '0' && field[i]-'0' <= 9
	}
	return ok
}

func (s sampler) reads(field string, t *column.Type) bool {
	switch {
	case s.options.timePattern(t) != "":
	case isDate(t) && !isISODate(field):
		return false
	case isTimestamp(t) && timeAlone().MatchString(field):
		field = "1970-01-01 " + strings.TrimPrefix(field, "T")
	}
	_, ok := s.options.parse(field, t)
	return ok
}

// field returns the type of a text of CSV or XML. It tries some numeric types first.
func (s sampler) field(field string, numbers ...*column.Type) *column.Type {
	if field == "" || field == s.options["nullvalue"] {
		return column.VoidType()
	}
	for _, t := range append(numbers, double, date, timestamp, boolean) {
		if t != nil && s.reads(field, t) && !(isDate(t) && s.options.is("preferdate", "false")) {
			return t
		}
	}
	return text
}

func (s sampler) csv(sample string) *column.Type {
	if sample == "" {
		s.fail(s.args[0].at, InvalidConstant, "the sample of schema_of_csv is empty")
	}
	t := column.StructOf()
	form := s.options.csv()
	for i, f := range form.split(sample) {
		t.Fields = append(t.Fields, column.Col(fmt.Sprint("_c", i), s.csvField(f.text)))
	}
	return prunedSchema(t, text)
}

func (s sampler) csvField(field string) *column.Type {
	var whole *column.Type
	if !strings.ContainsAny(field, ".eE") {
		whole = s.decimal(field)
	}
	return s.field(field, integer, bigint, whole)
}

func (s sampler) xml(sample string) *column.Type {
	document, err := parseXML([]byte(sample))
	s.check(s.args[0].at, InvalidConstant, err)
	return cmp.Or(prunedSchema(s.xmlStruct(document.rootElement()), text), column.StructOf())
}

func (s sampler) xmlStruct(n *xmlNode) *column.Type {
	r, types, repeated := xmlReader{s.options}, map[string]*column.Type{}, map[string]bool{}
	asStruct := func(t, other *column.Type) *column.Type { // a text beside a struct is its value
		if t.Primitive() && !t.IsVoid() && !other.Primitive() {
			return column.StructOf(column.Col(r.valueTag(), t))
		}
		return t
	}
	for name, part := range r.members(n) {
		t := s.field(r.text(part), bigint)
		if part.hasElements() || part.attributes != nil && !r.is("excludeattribute", "true") {
			t = s.xmlStruct(part)
		}
		if before := types[name]; before != nil {
			t, repeated[name] = mergedSchema(asStruct(before, t), asStruct(t, before), text), true
		}
		types[name] = t
	}
	all := column.StructOf()
	for name, t := range types {
		if repeated[name] {
			t = column.ListOf(t)
		}
		all.Fields = append(all.Fields, column.Col(name, t))
	}
	return sortedFields(all)
}

// variantSchemaRow returns the type of a variant as JSON, of which mergeSchemasRow gets the distinct ones.
func variantSchemaRow(out *column.Vector, a []cell) error {
	v, err := a[0].decoded()
	if err != nil {
		return err
	}
	schema, err := variantSchema(v).MarshalJSON()
	out.AppendBytes(schema)
	return err
}

func mergeSchemasRow(out *column.Vector, a []cell) error {
	all := column.VoidType()
	for _, schema := range a[0].elements() {
		t := new(column.Type)
		if err := t.UnmarshalJSON([]byte(schema.text())); err != nil {
			return err
		}
		all = mergedSchema(all, t, variant)
	}
	return putText(out, schemaText(all, "OBJECT"))
}
