package write

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// BufferInsert runs an INSERT .. VALUES of DuckDB's dialect within a transaction, without DuckDB and without a file.
// It takes only constants that are already values of their columns, so it needs none of DuckDB's rules for casts. For
// any other statement, and for one that would fail, it does nothing and returns no rows.
func (w *Writer) BufferInsert(ctx context.Context, f *stmt.Fragment) (summary string, rows int64) {
	if !f.Toks[0].Is("insert") || len(w.settings) > 0 { // a setting may change the commit or the schema
		return "", 0
	}
	statement, _ := f.Parse()
	n, ok := statement.(*syntax.Insert)
	if !ok || n.Overwrite || n.EvolveSchema || n.ByName || n.Hints != nil || n.Partition != nil || n.ReplaceWhere != nil {
		return "", 0
	}
	values, ok := n.Query.Body.(*syntax.Values)
	if q := n.Query; !ok || q.With != nil || q.OrderBy != nil || q.Limit != nil || q.Offset != nil {
		return "", 0
	}
	name, t, err := w.session.Target(ctx, f, n.Table, catalog.Modify)
	if err != nil {
		return "", 0
	}
	b := newTarget(t, n).constantRows(f, values)
	if b == nil {
		return "", 0
	}
	version, ok := w.lake.Tx.Buffer(ctx, t, b)
	if !ok {
		return "", 0
	}
	return fmt.Sprintf("%s is at version %d, %d rows inserted", name, version, len(values.Rows)), int64(len(values.Rows))
}

// constantRows returns the rows of VALUES, or nil if anything has to be computed, as a default has.
func (to *target) constantRows(f *stmt.Fragment, values *syntax.Values) *column.Batch {
	for _, c := range to.fields {
		if coldef.HasDefault(c) && !column.ContainsFold(to.columns, c.Name) {
			return nil
		}
	}
	var fields []column.Field
	var uuids []bool
	for i, name := range to.columns {
		c, err := coldef.Find(to.fields, name)
		if err != nil || !c.Type.Primitive() || column.ContainsFold(to.columns[:i], name) {
			return nil
		}
		fields, uuids = append(fields, column.Col(c.Name, c.Type)), append(uuids, coldef.IsUUID(c))
	}
	b := column.NewBatch(column.NewSchema(fields...))
	for _, row := range values.Rows {
		if len(row.Items) != len(fields) {
			return nil
		}
		for i, x := range row.Items {
			text, ok := constantText(f, x, fields[i].Type)
			if !ok || uuids[i] && text != nil && !normalUUID.MatchString(*text) || !appendPlain(b.Columns[i], text) {
				return nil
			}
		}
		b.Len++
	}
	return b
}

var normalUUID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

func isInteger(t *column.Type) bool { return t.Kind >= column.KindByte && t.Kind <= column.KindLong }

func isNumber(t *column.Type) bool { return t.Kind >= column.KindByte && t.Kind <= column.KindDecimal }

// constantText returns the text of a literal or parameter for a column, or nil for null. It looks through casts that
// keep the value.
func constantText(f *stmt.Fragment, x syntax.Expr, to *column.Type) (_ *string, ok bool) {
	switch x := x.(type) {
	case *syntax.Literal:
		switch x.Kind {
		case syntax.Null:
			return nil, true
		case syntax.Bool:
			return &x.Value, to.Kind == column.KindBoolean
		case syntax.Number:
			return &x.Value, isNumber(to)
		}
		return &x.Value, f.Src[x.From] == '\''
	case *syntax.Unary:
		if n, ok := x.X.(*syntax.Literal); ok && n.Kind == syntax.Number && x.Op == "-" {
			return new("-" + n.Value), isNumber(to) && strings.Trim(n.Value, "0.") != ""
		}
	case *syntax.Param:
		v, given := f.Args[x.Name]
		if text, ok := v.(string); ok {
			return &text, true
		}
		return nil, given && v == nil
	case *syntax.Cast:
		via := castType(x.Type)
		if via == nil || via.Kind != to.Kind && (!isInteger(via) || !isNumber(to)) {
			return nil, false
		}
		text, ok := constantText(f, x.X, via)
		ok = ok && appendPlain(column.NewVector(via), text)
		return text, ok && (text == nil || *text != "-0")
	}
	return nil, false
}

// castKinds are the types to which drivers cast their parameters.
var castKinds = map[string]column.Kind{
	"boolean": column.KindBoolean, "smallint": column.KindShort, "integer": column.KindInteger, "int": column.KindInteger,
	"bigint": column.KindLong, "double": column.KindDouble, "varchar": column.KindString, "text": column.KindString,
	"date": column.KindDate, "timestamp without time zone": column.KindTimestampNTZ,
	"timestamptz": column.KindTimestamp, "timestamp with time zone": column.KindTimestamp,
}

// castType returns nil for a type that is left to DuckDB.
func castType(t *syntax.Type) *column.Type {
	if kind, ok := castKinds[t.Name]; ok && t.Args == nil {
		return column.Of(kind)
	}
	if of, err := expr.TypeOf(t); err == nil && of.Kind == column.KindDecimal && len(t.Args) == 2 {
		return of
	}
	return nil
}

const (
	plainDate = `^[1-9]\d{3}-\d\d-\d\d`
	plainTime = plainDate + `[ T]([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d{1,6})?`
)

var plainInteger = regexp.MustCompile(`^-?\d+$`)

// plainForms match the texts that have only one reading as a value of a type.
var plainForms = map[column.Kind]*regexp.Regexp{
	column.KindBoolean:      regexp.MustCompile(`^(t|f|true|false|TRUE|FALSE)$`),
	column.KindByte:         plainInteger,
	column.KindShort:        plainInteger,
	column.KindInteger:      plainInteger,
	column.KindLong:         plainInteger,
	column.KindDouble:       regexp.MustCompile(`^-?\d+(\.\d+)?(e[-+]?\d\d?)?$`),
	column.KindDecimal:      regexp.MustCompile(`^-?\d+(\.\d+)?$`),
	column.KindDate:         regexp.MustCompile(plainDate + `$`),
	column.KindTimestampNTZ: regexp.MustCompile(plainTime + `$`),
	column.KindTimestamp:    regexp.MustCompile(plainTime + `(Z|[-+][01]\d(:[0-5]\d)?)$`),
}

// appendPlain appends null or a text in a plain form, and reports whether the type holds it.
func appendPlain(v *column.Vector, text *string) bool {
	switch kind := v.Type.Kind; {
	case text == nil:
		v.AppendNull()
	case kind == column.KindString:
		v.AppendString(*text)
	case plainForms[kind] == nil || !plainForms[kind].MatchString(*text):
		return false
	case kind == column.KindBoolean:
		value, _ := strconv.ParseBool(*text) // the form has checked it
		v.AppendBool(value)
	default:
		_, fraction, _ := strings.Cut(*text, ".")
		rounded := kind == column.KindDecimal && len(fraction) > v.Type.Scale
		return !rounded && column.ParsePartitionValue(v, text) == nil
	}
	return true
}
