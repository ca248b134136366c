package dialect

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// The file has expressions with the names that Spark 4.2 gives their columns.
func TestColumnNames(t *testing.T) {
	data, err := os.ReadFile("testdata/column_names.tsv")
	must(t, err)
	columns := map[string]*column.Type{"qty": integer, "day": date, "item": column.StructOf(column.Col("sku", text))}
	resolve := func(x *syntax.Column) (syntax.Name, *column.Type) {
		at := slices.IndexFunc(x.Name, func(part syntax.Ident) bool { return columns[part.Name] != nil })
		if at < 0 {
			return nil, nil
		}
		return x.Name[at:], columns[x.Name[at].Name]
	}
	for line := range strings.Lines(string(data)) {
		source, want, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		q, err := syntax.ParseQuery("SELECT "+source, syntax.Spark)
		must(t, err)
		if got := (Scope{}).ColumnName(q.Body.(*syntax.Select).Items[0].X, resolve); got != want {
			t.Errorf("%s is named %s, want %s", source, got, want)
		}
	}
}

// nullMarks has ! for each part of a field that is never null and ? for the others, apart from the keys of maps.
func nullMarks(f column.Field) string {
	marks := map[bool]string{false: "!", true: "?"}[f.Nullable]
	if f.Type.Elem != nil {
		marks += nullMarks(column.Field{Type: f.Type.Elem, Nullable: f.Type.ContainsNull})
	}
	for _, inner := range f.Type.Fields {
		marks += nullMarks(inner)
	}
	return marks
}

// The logic tests compare only whether a whole result is nullable, and all their columns are.
func TestNullabilityOfParts(t *testing.T) {
	in := column.NewSchema(column.Field{Name: "id", Type: integer}, column.Col("n", integer),
		column.Field{Name: "ids", Type: &column.Type{Kind: column.KindList, Elem: integer}})
	for _, tt := range []struct{ source, want string }{
		{"id + 1", "!"}, {"id + n", "?"}, {"coalesce(n, id)", "!"}, {"ids[id]", "!"}, {"get(ids, id)", "?"},
		{"array(id, 1)", "!!"}, {"array(id, n)", "!?"}, {"concat(ids, array(n))", "!?"}, {"if(n > 0, ids, NULL)", "?!"},
		{"struct(id, n, ids)", "!!?!!"}, {"struct(id, n).id", "!"}, {"map('a', id)", "!!"},
		{"map_entries(map(id, n))", "!!!?"}, {"arrays_zip(ids)", "!!?"}, {"array_compact(array(n))", "!!"},
		{"transform(ids, (v, i) -> v + i)", "!!"}, {"transform(ids, v -> v + n)", "!?"},
		{"id * 1.5 > 1", "?"}, {"id * 1.5 > id", "!"}, {"-1.5 > 1", "!"},
	} {
		x, err := parse(Spark, tt.source)
		must(t, err)
		_, result, err := Scope{}.Bind(x, in)
		must(t, err)
		if got := nullMarks(result); got != tt.want {
			t.Errorf("%s is nullable as %s, want %s", tt.source, got, tt.want)
		}
	}
}
