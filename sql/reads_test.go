package sql

import (
	"context"
	"database/sql/driver"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// meanwhile is a SQL function that is true, and lets another writer commit while the query runs.
type meanwhile struct{ run func() }

func (meanwhile) Config() duckdb.ScalarFuncConfig {
	result, _ := duckdb.NewTypeInfo(duckdb.TYPE_BOOLEAN)
	return duckdb.ScalarFuncConfig{ResultTypeInfo: result, Volatile: true}
}

func (m meanwhile) Executor() duckdb.ScalarFuncExecutor {
	return duckdb.ScalarFuncExecutor{RowExecutor: func([]driver.Value) (any, error) { m.run(); return true, nil }}
}

// A statement that reads its target, by whatever name, sees what was committed before its own commit.
func TestStatementCommitsAgainstWhatItRead(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s, other := begin(t, Options{Lake: lake}), begin(t, Options{Lake: lake})
	left, calls := 0, 0
	if err := duckdb.RegisterScalarUDF(s.db.Conn, "meanwhile", meanwhile{func() {
		if calls++; left > 0 {
			left--
			if err := other.Run(context.Background(), "insert into t values (2, 'b')", &record{}); err != nil {
				t.Error(err)
			}
		}
	}}); err != nil {
		t.Fatal(err)
	}
	const reset = "create or replace table t partitioned by (shop) as select 1 as id, 'a' as shop"
	ask(t, s, reset+"; create view v as select * from t; create temp view w as select * from t")
	const once = " and (select meanwhile())"
	for _, tt := range testenv.Sample([]struct {
		statement, rows string
		runs            int
	}{
		{"insert overwrite t select * from t where true" + once, "1a 2b", 2},
		{"insert overwrite t select * from v where true" + once, "1a 2b", 2},
		{"insert overwrite t select * from w where true" + once, "1a 2b", 2},
		{"insert overwrite t select * from delta.`" + lake + "/t/` where true" + once, "1a 2b", 2},
		{"create or replace table t partitioned by (shop) as select * from t where true" + once, "1a 2b", 2},
		{"insert into t select 2, 'c' where (select meanwhile()) and not exists (from t where id = 2)", "1a 2b", 2},
		{"merge into t using (select 1 as id, count(*) as n from t where true" + once + ") s on t.id = s.id and t.shop = 'a' when matched then update set id = s.n + 10", "2b 12a", 2},
		{"insert overwrite t partition (shop = 'a') select id + 10 from t where shop = 'a'" + once, "2b 11a", 1},
		{"insert into t select 3, 'c' where true" + once, "1a 2b 3c", 1},
	}) {
		ask(t, s, reset)
		left, calls = 1, 0
		ask(t, s, tt.statement)
		if got := strings.Join(ask(t, s, "select id || shop from t order by id"), " "); got != tt.rows || calls > tt.runs {
			t.Errorf("%s\nleaves %s after %d runs, want %s after %d", tt.statement, got, calls, tt.rows, tt.runs)
		}
	}
	ask(t, s, reset)
	left = 100
	err := s.Run(t.Context(), "insert overwrite t select id + 10, shop from t where true"+once, &record{})
	if !errors.As(err, new(*deltalake.ConflictError)) || left != 100-statementTries || ask(t, s, "select max(id) from t")[0] != "2" {
		t.Errorf("beside a writer that never rests: %v after %d runs", err, 100-left)
	}
}

// A session reads and writes the table that has the name now, also where its version number is the same.
func TestTableReplacedUnderSession(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s, other := begin(t, Options{Lake: lake}), begin(t, Options{Lake: lake})
	const mapped = " tblproperties ('delta.columnMapping.mode' = 'name') as select " // read through an exported file
	ask(t, other, "create table t"+mapped+"'first' as v; create table u as select 'third' as v")
	copied := filepath.Join(t.TempDir(), "t")
	for _, step := range []struct {
		change func() error
		want   string
	}{
		{func() error { return nil }, "first"},
		{func() error {
			return other.Run(t.Context(), "drop table t; create table t"+mapped+"'second' as v", &record{})
		}, "second"},
		{func() error {
			return errors.Join(os.CopyFS(copied, os.DirFS(lake+"/t")), s.Run(t.Context(), "insert into t values ('x')", &record{}))
		}, "second x"},
		{func() error {
			return errors.Join(os.RemoveAll(lake+"/t"), os.Rename(copied, lake+"/t"), other.Run(t.Context(), "insert into t values ('y')", &record{}))
		}, "second y"},
		{func() error {
			return other.Run(t.Context(), "alter table t rename to old; alter table u rename to t", &record{})
		}, "third"},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(ask(t, s, "select v from t order by v"), " "); got != step.want {
			t.Errorf("read %q, want %q", got, step.want)
		}
	}
	ask(t, other, "drop table t")
	if err := s.Run(t.Context(), "insert into t values ('z')", &record{}); !errors.As(err, new(*NoTableError)) {
		t.Errorf("a write to the dropped table: %v", err)
	}
}

// A table that a job writes keeps its name, and so does the rest of its database under CASCADE.
func TestDropOfTableInUse(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	sinks := []catalog.Sink{{Job: "tills", Location: lake + "/gold/z"}, {Job: "shop", App: "shop/sink", Location: lake + "/gold/{table}"}}
	s := begin(t, Options{Lake: lake, Sinks: func(context.Context) []catalog.Sink { return sinks }})
	ask(t, s, "create table gold.a (n int); create table gold.z (n int); create table gold.m (n int)")
	mirrored, err := s.lake.Existing(t.Context(), []string{"gold", "m"})
	if err == nil {
		_, err = mirrored.Commit(t.Context(), deltalake.Commit{AppID: "shop/sink", AppVersion: 1})
	}
	if err != nil {
		t.Fatal(err)
	}
	for statement, job := range map[string]string{"drop table GOLD.z": "tills", "alter table gold.z rename to y": "tills", "drop database gold cascade": "tills", "drop table gold.m": "shop"} {
		if inUse, ok := errors.AsType[*catalog.InUseError](s.Run(t.Context(), statement, &record{})); !ok || inUse.Job != job {
			t.Errorf("%s: %v, want a refusal for %s", statement, inUse, job)
		}
	}
	ask(t, s, "drop table gold.a")
	sinks = nil
	ask(t, s, "drop database gold cascade")
}
