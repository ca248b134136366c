package driver

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// Rows of a flow whose strings are not UTF-8 are bad records, at any depth and also in a partition column.
func TestCellsThatAreNotUTF8(t *testing.T) {
	text := column.Of(column.KindString)
	schema := column.NewSchema(column.Col("id", column.Of(column.KindLong)), column.Col("host", text), column.Col("words", column.ListOf(text)))
	b := column.NewBatch(schema)
	for i, row := range [][2]string{{"a", "größe"}, {"m\xfcnchen-01", "x"}, {"b", "x"}, {"b", "gr\xf6\xdfe"}, {"", ""}} {
		b.Columns[0].AppendLong(int64(i))
		b.Columns[1].AppendString(row[0])
		b.Columns[2].Children[0].AppendString(row[1])
		b.Columns[2].AppendElements()
		b.Len++
	}
	columns, err := schema.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	for _, more := range [][]string{nil, {"partition_by", "host"}} {
		s := newStage(t)
		e := env[record.Row](s, 0, 1, append(more, "columns", string(columns), "bad_records", "dead-letter")...)
		var letters []spi.Rejected
		e.DeadLetter = func(r spi.Rejected, _ int64) { letters = append(letters, r) }
		writeRows(t.Context(), t, e, record.All(b))
		if got := s.ids(); !slices.Equal(got, []int{0, 2, 4}) {
			t.Errorf("the table has the rows %v", got)
		}
		if len(letters) != 2 || !strings.Contains(string(letters[0].Value), `"m\xfcnchen-01"`) || !strings.Contains(letters[1].Error, "words.element") {
			t.Errorf("the dead letters are %+v", letters)
		}
	}
}

// Rows that break a rule of the table are bad records, also where the rule reads a column that the table generates.
func TestRowsThatBreakRules(t *testing.T) {
	type order struct {
		ID    int64
		Shop  string
		Cents int64
	}
	s := newStage(t)
	long := deltalake.Of(deltalake.KindLong)
	schema := &deltalake.Schema{Fields: []deltalake.Field{
		deltalake.Col("id", long), {Name: "shop", Type: deltalake.Of(deltalake.KindString)}, deltalake.Col("cents", long), generated(t, "twice", long, "cents * 2"),
	}}
	table, err := deltalake.Create(t.Context(), deltalake.NewFolderStore(s.folder+"/gold/t"), deltalake.CreateOptions{Schema: schema, PartitionColumns: []string{"shop"}})
	if err != nil {
		t.Fatal(err)
	}
	for name, rule := range map[string]string{"paid": "cents > 0", "small": "twice < 1000"} {
		if _, err := table.AddConstraint(t.Context(), name, rule); err != nil {
			t.Fatal(err)
		}
	}
	e := env[order](s, 0, 1, "bad_records", "dead-letter")
	var reasons []string
	e.DeadLetter = func(r spi.Rejected, _ int64) { reasons = append(reasons, r.Error) }
	w, c := s.writer(e, nil), s.committer(e)
	write(s, w, order{0, "a", 1}, order{1, "\xff", 1}, order{2, "a", 0}, order{3, "b", 499}, order{4, "b", 500}, order{5, "", 7}, order{6, "a", 2})
	h, _ := s.prepare(w, 0, 1)
	s.commit(c, 1, h)
	if got := s.ids(); !slices.Equal(got, []int{0, 3, 6}) {
		t.Errorf("the table has the rows %v", got)
	}
	if !slices.EqualFunc(reasons, []string{"not UTF-8", "constraint paid", "constraint small", `"shop" must not be null`}, strings.Contains) {
		t.Errorf("the reasons are %q", reasons)
	}
}
