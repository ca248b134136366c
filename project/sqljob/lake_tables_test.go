package sqljob

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

func TestTheLakeIsLocatedOnce(t *testing.T) {
	calls := 0
	l := TablesOf(t.Context(), objstore.Openers{}, func(context.Context) (string, error) {
		calls++
		return t.TempDir(), nil
	})
	for _, name := range []string{"a", "b"} {
		if table, err := l.Table(name); table != nil || err != nil || calls != 1 {
			t.Errorf("%s is %v after %d calls: %v", name, table, calls, err)
		}
	}
}

func TestExpectedTablesAreOpenedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 200
		m, bucket := meter.New(time.Second), deltalake.NewMemoryStore(nil)
		open := func(_ context.Context, at string) (deltalake.Store, error) {
			return meter.Table(m, deltalake.Sub(bucket, strings.TrimPrefix(at, "mem://lake/"))), nil
		}
		l := lake{t.Context(), open, func(context.Context) (string, error) { return "mem://lake", nil }, new(expectedTables)}
		var sql strings.Builder
		for i := range n {
			field := deltalake.Col(fmt.Sprint("c", i), deltalake.Of(deltalake.KindLong))
			o := deltalake.CreateOptions{Schema: deltalake.NewSchema(field)}
			if _, err := deltalake.Create(t.Context(), deltalake.Sub(bucket, fmt.Sprint("raw/t", i)), o); err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&sql, "CREATE MATERIALIZED VIEW gold.v%d AS SELECT * FROM raw.t%[1]d;\n", i)
		}
		Expect(l, sql.String())
		began := time.Now()
		for i := range n {
			if table, err := l.Table(fmt.Sprint("raw.t", i)); table == nil || table.Schema.Index(fmt.Sprint("c", i)) < 0 {
				t.Fatalf("table %d is %+v: %v", i, table, err)
			}
		}
		if trips := time.Since(began) / time.Second; trips > n/2 {
			t.Errorf("%d tables took %d round trips", n, trips)
		}
	})
}
