package upsert

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

type plainNames struct{ changes.Server }

func (plainNames) Quote(name string) string { return name }

func TestDeletesKeepTheirPlace(t *testing.T) {
	c := &Committer{target: &target{
		Options: Options{Key: []string{"id"}}, rel: &changes.Relation{SQL: "t"},
		columns: []changes.Column{{Name: "id", Type: column.Of(column.KindString)}, {Name: "v", Type: column.Of(column.KindLong)}},
		dialect: Dialect{
			Server: plainNames{}, Literal: func(text string, _ *column.Type) string { return "'" + text + "'" },
			Conflict: func(_, _ []string) string { return "" },
		},
	}}
	w := c.writing()
	lines, err := w.lines([]byte(`[{"id":1,"v":1},{"id":2,"v":2},["delete",{"id":1}],["delete",{"id":3}],["delete",{"id":4}],{"id":4,"v":4}]`), 0)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"INSERT INTO t (id, v) VALUES (2, 2)", "DELETE FROM t WHERE (id) IN (('1'), ('3'))", "INSERT INTO t (id, v) VALUES (4, 4)"}
	if got := w.statements(byKey(lines)); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
