package external

import (
	"context"
	"fmt"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A loss is a way in which a cast that succeeds changes a value.
type loss struct {
	when  string // DuckDB's condition
	what  string // completes a sentence about the value
	fatal bool   // the result is another value, and not just a less precise one
}

// A LoadCheck finds the values of a COPY that change when they are cast to the types of their columns. DuckDB's casts
// take too much: 1.7 becomes the integer 2, and 03/04/26 a day in the year 3.
type LoadCheck struct {
	Db       *duck.DB
	Postgres bool // the texts are PostgreSQL's, in which infinity and epoch are times
}

// Run reads rows whose i-th column is stored in to[i]. It fails for a fatal loss, and returns a warning for any other.
func (c LoadCheck) Run(
	ctx context.Context, rows duck.Query, from, to []deltalake.Field,
) (warnings []string, err error) {
	var examples []string
	var losses []loss
	var columns []deltalake.Field
	for i, f := range from {
		value := "q." + sqltext.PositionName(i)
		for _, l := range c.losses(value, f.Type, to[i].Type) {
			examples = append(examples, fmt.Sprintf("min(CASE WHEN %s THEN CAST(%s AS VARCHAR) END)", l.when, value))
			losses, columns = append(losses, l), append(columns, to[i])
		}
	}
	if losses == nil {
		return nil, nil
	}
	found := &result.OneRow{}
	if err := c.Db.Stream(ctx, duck.Query{Text: sqltext.SelectByPosition(examples, rows.Text, len(from)),
		Args: rows.Args}, found); err != nil {
		return nil, duck.WithoutLine(err)
	}
	for i, example := range found.Values {
		if example == nil {
			continue
		}
		text := lossMessage(columns[i], example, losses[i].what)
		if losses[i].fatal {
			text += ": correct the data, or convert the column in a SELECT"
			return nil, &duckdb.Error{Type: duckdb.ErrorTypeConversion, Msg: text}
		}
		warnings = append(warnings, text)
	}
	return warnings, nil
}

func lossMessage(f deltalake.Field, value any, what string) string {
	return fmt.Sprintf("column %s is %s, and the value %.100q %s", f.Name, sqltext.TypeName(f.Type), value, what)
}

// losses returns those of the cast of a value from one type to another.
func (c LoadCheck) losses(value string, from, to *deltalake.Type) []loss {
	isText := from.Kind == deltalake.KindString
	isNumber := from.Kind >= deltalake.KindByte && from.Kind <= deltalake.KindDecimal
	switch {
	case from.IsVoid(), from.IsVariant(), to.IsVariant(), column.Widens(from, to):
		return nil
	case !to.Primitive() && isText:
		return c.nestedLosses(tryCast(value, withTextLeaves(to)), withTextLeaves(to), to)
	case !to.Primitive() && from.Kind == to.Kind:
		return c.nestedLosses(value, from, to)
	case to.Kind == deltalake.KindBoolean && isNumber:
		return []loss{{value + " NOT IN (0, 1)", "is neither 0 nor 1", true}}
	case to.Kind >= deltalake.KindByte && to.Kind <= deltalake.KindDecimal && (isText || isNumber):
		return numberLosses(value, to)
	case to.Kind >= deltalake.KindDate && to.Kind <= deltalake.KindTimestampNTZ && isText:
		return c.timeLosses(value, to)
	case to.Kind == deltalake.KindDate:
		return []loss{lostTimeOfDay(value)}
	}
	return nil
}

func tryCast(value string, to *deltalake.Type) string { return "TRY_" + sqltext.Cast(value, to) }

func hasForm(value, pattern string) string {
	return "regexp_matches(CAST(" + value + " AS VARCHAR), " + sqltext.Literal(pattern) + ")"
}

func numberLosses(value string, to *deltalake.Type) []loss {
	stored := tryCast(value, to)
	if to.Kind == deltalake.KindFloat || to.Kind == deltalake.KindDouble {
		return []loss{
			{fmt.Sprintf("abs(%s) IN (0, 'inf'::DOUBLE) AND %s", stored, hasForm(value, `^[^eE]*[1-9]`)), "is out of range", true},
			{fmt.Sprintf("%s AND TRY_CAST(%s AS HUGEINT) <> TRY_CAST(%s AS HUGEINT)",
				hasForm(value, `^\s*[-+]?\d{8,}\s*$`), value, stored), "was rounded", false},
		}
	}
	// The digits tell, unless there is an exponent.
	rounded := fmt.Sprintf("CASE WHEN %s THEN TRY_CAST(%s::VARCHAR AS DOUBLE) <> %s::VARCHAR::DOUBLE ELSE %s END",
		hasForm(value, `[eE]`), value, stored, hasForm(value, fmt.Sprintf(`\.\d{%d}\d*[1-9]`, to.Scale)))
	if to.Kind == deltalake.KindDecimal {
		return []loss{{rounded, "was rounded", false}}
	}
	return []loss{{rounded, "is not a whole number", true}}
}

// timeForm matches a text that starts with a full year, and has nothing after its date but a time, a zone or an era.
const timeForm = `^\s*[-+]?\d{4,}(\D\d\d?){0,2}( \(?BC\)?)?([ T]+\d\d?([:.].*)?|Z|[-+]\d\d:\d\d)?\s*$`

func (c LoadCheck) timeLosses(value string, to *deltalake.Type) []loss {
	form := timeForm
	if c.Postgres {
		form += `|^(?i:-?infinity|epoch)$`
	}
	all := []loss{{"NOT " + hasForm(value, form), "is not a date with a full year, such as 2026-01-31", true}}
	switch to.Kind {
	case deltalake.KindDate:
		// DuckDB ignores PostgreSQL's way to write the era.
		return append(all, loss{hasForm(value, `\d BC`), "would lose its era", true}, lostTimeOfDay(value))
	case deltalake.KindTimestampNTZ:
		all = append(all, loss{hasForm(value, `:.*[-+][0:]*[1-9]`), "has lost its offset from UTC", false})
	}
	return append(all, loss{hasForm(value, `\.\d{6}\d*[1-9]`), "was cut to microseconds", false})
}

func lostTimeOfDay(value string) loss {
	return loss{hasForm(value, `\d\D\d+\D\d+[ T]+[0:.]*[1-9]`), "has lost its time of day", false}
}

// nestedLosses returns the losses within two arrays, maps or structs.
func (c LoadCheck) nestedLosses(value string, from, to *deltalake.Type) (all []loss) {
	each := func(list string, from, to *deltalake.Type) {
		for _, l := range c.losses("element", from, to) {
			l.when = fmt.Sprintf("len(list_filter(%s, lambda element: %s)) > 0", list, l.when)
			l.what = "has an element that " + l.what
			all = append(all, l)
		}
	}
	switch to.Kind {
	case deltalake.KindList:
		each(value, from.Elem, to.Elem)
	case deltalake.KindMap:
		each("map_keys("+value+")", from.Key, to.Key)
		each("map_values("+value+")", from.Elem, to.Elem)
	}
	for _, f := range from.Fields {
		field := "struct_extract(" + value + ", " + sqltext.Literal(f.Name) + ")"
		within := []loss{{field + " IS NOT NULL", "the column lacks", true}}
		if at := column.FieldIndex(to.Fields, f.Name); at >= 0 {
			within = c.losses(field, f.Type, to.Fields[at].Type)
		}
		for _, l := range within {
			l.what = "has a field " + f.Name + " that " + l.what
			all = append(all, l)
		}
	}
	return all
}

// withTextLeaves returns a type of the same shape in which all primitive values are strings.
func withTextLeaves(t *deltalake.Type) *deltalake.Type {
	switch {
	case t.Primitive(), t.IsVariant():
		return deltalake.Of(deltalake.KindString)
	case t.Kind == deltalake.KindList:
		return column.ListOf(withTextLeaves(t.Elem))
	case t.Kind == deltalake.KindMap:
		return column.MapOf(withTextLeaves(t.Key), withTextLeaves(t.Elem))
	}
	fields := make([]deltalake.Field, len(t.Fields))
	for i, f := range t.Fields {
		fields[i] = deltalake.Col(f.Name, withTextLeaves(f.Type))
	}
	return column.StructOf(fields...)
}
