package sql_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
)

func connectDuck(t *testing.T) *duck.DB {
	db := &duck.DB{}
	t.Cleanup(func() { db.Close() })
	o := duck.Options{Memory: "256MiB", Temp: t.TempDir(), Explain: func(err error) error { return err }}
	if err := db.Connect(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	return db
}

type collector struct {
	result.Shape
	rows  [][]any
	onRow func() error // may be nil
}

func (c *collector) Row(values []any) error {
	c.rows = append(c.rows, slices.Clone(values))
	if c.onRow != nil {
		return c.onRow()
	}
	return nil
}

// Streamed results have the columns, rows and errors that the driver gives.
func TestIncrementalEqualsDriver(t *testing.T) {
	db := connectDuck(t)
	for _, text := range []string{
		`SELECT 1::tinyint, 2::hugeint, 1.50, 'x'::blob, '101'::bit, DATE '2026-01-31', TIMESTAMPTZ '2026-01-31 10:00:00',
			INTERVAL 1 day, [1, NULL], {'a': 1.5}, MAP {'k': 2}, '{"a": 1}'::json, 'a'::enum('a'), NULL`,
		"SELECT i, i, 'n' || i FROM range(5000) t(i) ORDER BY 1 DESC",
		"SELECT $v, $v::int + 1, $n",
		"SELECT 1 WHERE false",
		"PIVOT (VALUES ('a', 1), ('b', 2)) t(k, v) ON k USING sum(v)",
		"SUMMARIZE SELECT 1",
		"SELECT nothing",
		"SELECT $v + DATE '2026-01-31' + [1]",
		"SELECT ('x' || i)::int FROM range(3) t(i)",
	} {
		q := duck.Query{Text: text, Args: []any{sql.Named("v", "7"), sql.Named("n", nil)}}
		var got, want collector
		gotErr, wantErr := db.StreamIncrementally(t.Context(), q, &got), db.Stream(t.Context(), q, &want)
		if !reflect.DeepEqual(got, want) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
			t.Errorf("%s\n got %.500s, %v\nwant %.500s, %v", text, fmt.Sprint(got), gotErr, fmt.Sprint(want), wantErr)
		}
	}
}

// A result that could never be computed whole has first rows. However it ends, the connection stays usable.
func TestIncrementalEndsEarly(t *testing.T) {
	db := connectDuck(t)
	if err := db.SetAll(t.Context(), "SET streaming_buffer_size = '32KiB'"); err != nil {
		t.Fatal(err)
	}
	stream := func(ctx context.Context, where string, onRow func() error) error {
		t.Helper()
		out := &collector{onRow: onRow}
		err := db.StreamIncrementally(ctx, duck.Query{Text: "FROM range(1000000000000000) t(i) WHERE " + where}, out)
		if next := db.Exec(t.Context(), duck.Query{Text: "SELECT 1"}); len(out.rows) == 0 || next != nil {
			t.Errorf("%d rows before %v, and then %v", len(out.rows), err, next)
		}
		return err
	}
	enough := errors.New("enough")
	if err := stream(t.Context(), "true", func() error { return enough }); !errors.Is(err, enough) {
		t.Errorf("the output fails: %v", err)
	}
	if err := stream(t.Context(), "true", func() error { panic(enough) }); !errors.As(err, new(*result.BrokenError)) {
		t.Errorf("the output panics: %v", err)
	}
	if err := stream(t.Context(), "if(i < 50000, true, error('late'))", nil); !errors.As(err, new(*duckdb.Error)) {
		t.Errorf("the query fails: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := stream(ctx, "true", func() error { cancel(); return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("the query is cancelled: %v", err)
	}
}
