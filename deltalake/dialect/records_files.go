package dialect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// A FileReader reads the records of files as Spark's data sources do: by from_csv or from_json, with the types that
// schema_of_csv or schema_of_json finds for all of them. It is safe for concurrent use.
//
// Unlike those functions, it keeps the exact text of JSON that it reads as a string, such as 1.50. In CSV it takes nan
// for no number, and keeps the surplus quotes at the end of a field.
type FileReader struct {
	csvSyntax
	lenient jsonSyntax
	isCSV   bool
	drops   bool // the mode is DROPMALFORMED, and the options have FAILFAST
}

// FileReader checks the options, in lower case, of the format csv or json. The mode may also be DROPMALFORMED.
func (s Scope) FileReader(format string, options map[string]string) (*FileReader, error) {
	o := recordOptions{}
	if !s.InUTC() {
		o["timezone"] = s.Zone
	}
	maps.Copy(o, options)
	r := &FileReader{csvSyntax: o.csv(), isCSV: format == "csv", drops: o.is("mode", "DROPMALFORMED")}
	r.inFile, r.lenient = true, o.jsonSyntax()
	if r.drops {
		o["mode"] = "FAILFAST"
	}
	literal := func(s string) syntax.Expr { return &syntax.Literal{Kind: syntax.String, Value: s} }
	pairs := &syntax.Call{Name: syntax.NewName("map")}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		pairs.Args = append(pairs.Args, literal(name), literal(o[name]))
	}
	args := []syntax.Expr{&syntax.Column{Name: syntax.NewName("record")}, literal("a STRING"), pairs}
	in := column.NewSchema(column.Col("record", text))
	_, err := s.Expr(&syntax.Call{Name: syntax.NewName("from_" + format), Args: args}, in)
	return r, err
}

// Continues reports whether a line of CSV ends within quotes. quoted says that it starts within them.
func (r *FileReader) Continues(line string, quoted bool) bool {
	rest := line + "\n" // so that something follows a closing quote
	if quoted {
		rest = r.quote + rest
	}
	for more := true; more; _, rest, more = strings.Cut(rest, r.separator) {
		if r.trimsLeft {
			rest = r.skipBlanks(rest)
		}
		if content, ok := strings.CutPrefix(rest, r.quote); ok {
			if _, rest = r.unquote(content); rest == "" {
				return true
			}
		}
	}
	return false
}

// Columns returns a void column for each field in the first record of CSV, which may be its header.
func (r *FileReader) Columns(first string) *column.Type {
	t, fields, count := column.StructOf(), r.split(first), map[string]int{}
	for _, f := range fields {
		count[strings.ToLower(f.text)]++
	}
	for i, f := range fields {
		switch {
		case !r.is("header", "true") || f.text == "" || f.text == r.recordOptions["nullvalue"]:
			f.text = fmt.Sprint("_c", i)
		case count[strings.ToLower(f.text)] > 1:
			f.text = fmt.Sprint(f.text, i)
		}
		t.Fields = append(t.Fields, column.Col(f.text, column.VoidType()))
	}
	return t
}

// Widen changes a struct so that it also holds a record. It starts as Columns for CSV, and empty for JSON.
func (r *FileReader) Widen(t *column.Type, record string) error {
	s := sampler{options: r.recordOptions}
	if r.isCSV {
		fields := r.split(record)
		for i := range min(len(fields), len(t.Fields)) {
			t.Fields[i].Type = s.widened(t.Fields[i].Type, fields[i].text)
		}
		return nil
	}
	lenient := r.lenient
	lenient.nonFinite = infiniteNumber
	objects, ok := objectsOf(lenient.first([]byte(record)))
	for _, object := range objects {
		if !s.holds(t, object) {
			r.Merge(t, s.jsonValue(object))
		}
	}
	switch {
	case ok || r.drops:
	case r.is("mode", "FAILFAST"):
		return fmt.Errorf("%.80q is no JSON object, and the mode is FAILFAST", record)
	default:
		r.Merge(t, column.StructOf(column.Col(r.corruptName(), text)))
	}
	return nil
}

// Merge changes a struct so that it also holds the records of another.
func (r *FileReader) Merge(t, other *column.Type) {
	if !r.isCSV {
		t.Fields = mergedSchema(t, other, text).Fields
		return
	}
	for i, f := range other.Fields {
		t.Fields[i].Type = mergedSchema(t.Fields[i].Type, f.Type, text)
	}
}

// holds reports whether an inferred type is sure to stay as it is with a JSON value. It builds no nested types.
func (s sampler) holds(t *column.Type, value []byte) bool {
	switch {
	case isText(t) || value[0] == 'n':
		return true
	case !isContainer(value):
		return s.jsonValue(value).Equal(t)
	case t.Primitive() || (value[0] == '[') != (t.Kind == column.KindList):
		return false
	}
	for key, part := range jsonMembers(value) {
		of := t.Elem
		if key != nil {
			name := unquote(key)
			at := sort.Search(len(t.Fields), func(i int) bool { return t.Fields[i].Name >= string(name) })
			if at == len(t.Fields) || t.Fields[at].Name != string(name) {
				return false
			}
			of = t.Fields[at].Type
		}
		if !s.holds(of, part) {
			return false
		}
	}
	return true
}

// widened returns the type of a CSV column after one more field.
func (s sampler) widened(t *column.Type, field string) *column.Type {
	isTime := func() bool { // Unlike reads, it refuses a time of day, to which Spark would add today's date.
		_, ok := s.options.parse(field, timestamp)
		return ok
	}
	switch {
	case isText(t), field == "", field == s.options["nullvalue"], isTimestamp(t) && isTime():
		return t
	case isMisspelledNumber(field) && s.reads(field, double):
		return text
	case !t.IsVoid() && !isDecimal(t) && !isTimestamp(t) && s.reads(field, t):
		return t
	}
	found := s.csvField(field)
	if isText(found) || isTimestamp(found) && !isTime() {
		return text
	}
	return mergedSchema(t, found, text)
}

// objectsOf returns a JSON object, or the objects of an array that has nothing else.
func objectsOf(value []byte) (objects [][]byte, ok bool) {
	if value == nil {
		return nil, false
	}
	objects = [][]byte{value}
	if value[0] == '[' {
		_, objects = splitJSON(value)
	}
	if slices.ContainsFunc(objects, func(object []byte) bool { return object[0] != '{' }) {
		return nil, false
	}
	return objects, true
}

// Inferred returns the columns of a struct after Widen.
func (r *FileReader) Inferred(t *column.Type) []column.Field {
	ofNull := text
	if r.is("dropfieldifallnull", "true") {
		ofNull = nil
	}
	return cmp.Or(prunedSchema(t, ofNull), column.StructOf()).Fields
}

// Check refuses columns that records cannot fill, and returns them without the one for malformed records.
func (r *FileReader) Check(fields []column.Field) (parsed []column.Field, err error) {
	for _, f := range fields {
		switch corrupt := f.Name == r.corruptName(); {
		case corrupt && !isText(f.Type):
			return nil, fmt.Errorf("the column %s gets malformed records, and must be a STRING", f.Name)
		case r.isCSV && !f.Type.Primitive(), !hasTextKeys(f.Type):
			return nil, fmt.Errorf("the column %s cannot be read as %s: read a string", f.Name, typeName(f.Type))
		case !corrupt:
			parsed = append(parsed, f)
		}
	}
	return parsed, nil
}

// Append appends the rows of a record, which is not blank, to a vector of structs.
func (r *FileReader) Append(out *column.Vector, record string) (err error) {
	settle := func(malformed error) error {
		if malformed != nil && r.drops {
			out.Truncate(out.Len - 1)
			return nil
		}
		return malformed
	}
	if r.isCSV {
		return settle(r.appendRecord(out, record))
	}
	reader := jsonReader{recordOptions: r.recordOptions, inFile: true}
	objects, ok := objectsOf(r.lenient.first([]byte(record)))
	if !ok {
		return settle(reader.appendRecord(out, nil, record))
	}
	for _, object := range objects {
		if len(objects) > 1 {
			record = string(object)
		}
		err = cmp.Or(err, settle(reader.appendRecord(out, object, record)))
	}
	return err
}
