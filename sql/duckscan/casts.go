package duckscan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/ducksql"
)

const integerForm, dateForm = `^\s*[-+]?\d+(\.0*)?\s*$`, `^\s*\d{4}-`

// strictForms has the texts of the types to which DuckDB casts too much: 1.7 becomes 2, and 01/02/26 a day in the year 1.
var strictForms = map[column.Kind]string{
	column.KindByte: integerForm, column.KindShort: integerForm, column.KindInteger: integerForm, column.KindLong: integerForm,
	column.KindDate: dateForm, column.KindTimestamp: dateForm, column.KindTimestampNTZ: dateForm,
}

// strictCast returns the expression that gives a column its declared type, or fails. found is its type in the files.
func strictCast(f deltalake.Field, found string) string {
	value, to, form := ident(f.Name), ducksql.TypeName(f.Type), strictForms[f.Type.Kind]
	if kind, _, _ := strings.Cut(found, "("); form != "" && slices.Contains([]string{"VARCHAR", "FLOAT", "DOUBLE", "DECIMAL"}, kind) {
		value = fmt.Sprintf("CASE WHEN %[1]s::VARCHAR = '' THEN NULL WHEN NOT regexp_matches(%[1]s::VARCHAR, %s) THEN error(%s || %[1]s) ELSE %[1]s END",
			value, literal(form), literal(fmt.Sprintf("the column %s is declared as %s, but a file has the value ", f.Name, f.Type)))
	}
	return "CAST(" + value + " AS " + to + ")"
}
