package result

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/coldef"
)

// An Output takes what statements answer.
type Output interface {
	// Columns begins a result.
	Columns(cols []Column) error
	// Row takes the values of the next row; they are valid until it returns.
	Row(values []any) error
	// End ends a result.
	End() error
	// Done takes what a statement without a result did, and the rows that it changed, where
	// that is known.
	Done(text string, rows int64) error
}

// A Described is an Output that also takes the types and the nullability that Spark infers for a result.
type Described interface {
	// Fields is called before Columns, for a query in Spark's or Flink's dialect.
	Fields(fields []deltalake.Field)
}

// Describe passes fields to an Output that is Described.
func Describe(out Output, fields []deltalake.Field) {
	if described, ok := out.(Described); ok {
		described.Fields(fields)
	}
}

// A Report has the values from which a statement on a Delta table makes its text or its rows.
type Report struct {
	Table   *deltalake.Snapshot      // of DESCRIBE DETAIL, and after maintenance
	Metrics *deltalake.Metrics       // of UPDATE, DELETE, MERGE and maintenance
	History []deltalake.HistoryEntry // of DESCRIBE HISTORY
	Files   []string                 // of VACUUM, relative to the table
}

// SendReport passes a report to an Output that takes one.
func SendReport(out Output, r Report) {
	if taker, ok := out.(interface{ SetReport(Report) }); ok {
		taker.SetReport(r)
	}
}

// A Column of a result.
type Column struct{ Name, Type string }

// TableColumns are the columns of a list of tables.
var TableColumns = TextColumns("table")

// DescribeColumns are the columns of Spark's DESCRIBE.
var DescribeColumns = TextColumns("col_name", "data_type", "comment")

// Send answers with a few rows.
func Send(out Output, cols []Column, rows func(row func(...any))) error {
	err := out.Columns(cols)
	rows(func(values ...any) {
		if err == nil {
			err = out.Row(values)
		}
	})
	if err != nil {
		return err
	}
	return out.End()
}

// WithWarnings adds warnings to the text that says what a statement did.
func WithWarnings(text string, warnings []string) string {
	return strings.Join(append([]string{text}, warnings...), "\nwarning: ")
}

// NullIfEmpty returns a text as the value of a row, or nil for "".
func NullIfEmpty(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// A Shape is an Output that takes columns alone.
type Shape struct{ Cols []Column }

// Columns implements Output.
func (s *Shape) Columns(cols []Column) error { s.Cols = cols; return nil }

// Row implements Output.
func (s *Shape) Row([]any) error { return nil }

// End implements Output.
func (s *Shape) End() error { return nil }

// Done implements Output.
func (s *Shape) Done(string, int64) error { return nil }

// OneRow is an Output for a result of one row.
type OneRow struct {
	Shape
	Values []any
}

// Row implements Output.
func (r *OneRow) Row(values []any) error {
	r.Values = slices.Clone(values)
	return nil
}

// DescribeWith answers with some columns, and then with facts about their table.
func DescribeWith(out Output, fields []deltalake.Field, about [][2]string) error {
	return Send(out, DescribeColumns, func(row func(...any)) {
		for _, f := range fields {
			row(f.Name, coldef.TypeText(f), coldef.Metadata(f, "comment"))
		}
		row("", "", "")
		row("# Detailed Table Information", "", "")
		for _, a := range about {
			if a[1] != "" {
				row(a[0], a[1], "")
			}
		}
	})
}

// TextColumns returns a VARCHAR column for each name.
func TextColumns(names ...string) []Column {
	cols := make([]Column, len(names))
	for i, name := range names {
		cols[i] = Column{name, "VARCHAR"}
	}
	return cols
}
