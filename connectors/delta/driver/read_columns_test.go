package driver

import (
	"errors"
	"reflect"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

func TestAReaderStopsAtAColumnThatItCannotFollow(t *testing.T) {
	integer, long := column.Of(column.KindInteger), column.Of(column.KindLong)
	widen := func(table *deltalake.Table) {
		must(table.ChangeColumn(t.Context(), "n", deltalake.ColumnChange{Type: long}))
	}
	rename := func(table *deltalake.Table) { must(table.RenameColumn(t.Context(), "n", "m")) }
	for name, tt := range map[string]struct {
		change       func(*deltalake.Table)
		reads, fixed column.Field
		stops        string
	}{
		"widened":          {widen, column.Col("n", integer), column.Col("n", long), `"n" has changed from integer to long`},
		"renamed":          {rename, column.Col("n", integer), column.Col("m", integer), `no column "n"`},
		"read wide enough": {widen, column.Col("n", long), column.Col("n", long), ""},
		"never there":      {rename, column.Col("x", long), column.Col("x", long), ""},
	} {
		for _, options := range [][]string{{"changes", "skip"}, {"changes", "feed"}, {"follow", "changes"}} {
			t.Run(name+" "+options[0]+" "+options[1], func(t *testing.T) {
				s := newStage(t)
				table := s.lake(map[string]string{
					"delta.columnMapping.mode": "name", "delta.enableTypeWidening": "true", "delta.enableChangeDataFeed": "true",
				})
				must(table.EvolveSchema(t.Context(), column.NewSchema(column.Col("n", integer))))
				s.add(table, items(0, 3))
				reading := func(f column.Field) spi.Env {
					e := env[record.Row](s, 0, 1, append(options, "rows", "json", "look_interval", "1ms")...)
					if options[0] == "follow" { // a query also names its columns, all of which exist
						e.Connector.Options["columns"] = map[string]string{"n": `["id", "n"]`, "m": `["id", "m"]`, "x": `["id"]`}[f.Name]
					}
					e.Hooks = []spi.Hook{must(spec.WantedColumnsHook(reflect.TypeFor[record.Row](), []column.Field{f}))}
					return e
				}
				r := openReader[record.Row](s, reading(tt.reads), nil)
				defer r.Close()
				take[record.Row](s, r, 3)
				places := r.Snapshot()
				tt.change(table)
				s.add(table, items(3, 4))
				if tt.stops == "" {
					take[record.Row](s, r, 1)
					return
				}
				_, resumed := Source{}.Open(t.Context(), reading(tt.reads), places, maker[record.Row]{})
				for _, err := range []error{failure(s, r), resumed} {
					if expect(t, err, tt.stops); !errors.Is(err, spi.ErrStop) {
						t.Errorf("%v does not stop the job", err)
					}
				}
				upgraded := openReader[record.Row](s, reading(tt.fixed), places)
				defer upgraded.Close()
				take[record.Row](s, upgraded, 1)
			})
		}
	}
}

func TestStillHolds(t *testing.T) {
	of := func(text string) *column.Type {
		typ := new(column.Type)
		must(0, typ.UnmarshalJSON([]byte(text)))
		return typ
	}
	field := func(name, typ string) string { return `{"name":"` + name + `","type":"` + typ + `","nullable":true}` }
	object := func(fields string) string { return `{"type":"struct","fields":[` + fields + `]}` }
	list := func(typ string) string { return `{"type":"array","elementType":"` + typ + `"}` }
	a := object(field("a", "date"))
	for _, tt := range []struct {
		as, was, now string
		holds        bool
	}{
		{`"integer"`, `"long"`, `"long"`, true}, // narrower on purpose
		{`"date"`, `"date"`, `"timestamp_ntz"`, false},
		{`"float"`, `"float"`, `"double"`, false},
		{`"decimal(9,2)"`, `"decimal(9,2)"`, `"decimal(12,4)"`, false},
		{`"long"`, `"long"`, `"string"`, false},
		{`"string"`, `"integer"`, `"long"`, true},
		{list("integer"), list("integer"), list("long"), false},
		{list("long"), list("integer"), list("long"), true},
		{a, a, object(field("a", "date") + "," + field("b", "long")), true},
		{a, a, object(field("b", "date")), false},
		{a, a, object(field("a", "timestamp_ntz")), false},
	} {
		if got := stillHolds(of(tt.as), of(tt.was), of(tt.now)); got != tt.holds {
			t.Errorf("read as %s, from %s to %s: %v", tt.as, tt.was, tt.now, got)
		}
	}
}
