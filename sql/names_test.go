package sql

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/testenv"
)

// A table elsewhere gets a name in the lake, is read and written by it, and keeps its files
// when the name goes; a table of the lake's own takes them to the trash.
func TestNames(t *testing.T) {
	t.Parallel()
	lake, outside := t.TempDir(), t.TempDir()
	s := begin(t, Options{Lake: lake})
	for _, tt := range []struct{ text, want string }{
		{"create table gold.away location '" + outside + "/t' as select 8 as n", "gold.away is at version 0 of " + outside + "/t"},
		{"insert into gold.away select 9; select sum(n) from gold.away", "gold.away is at version 1, 1 rows inserted 17"},
		{"create table again location '" + outside + "/t'; select count(*) from again", "again is at version 1 of " + outside + "/t 2"},
		{"create table gold.own as select 1 as n; show tables", "gold.own is at version 0 again gold.away gold.own"},
		{"drop table gold.own; drop table gold.away; drop table if exists gold.away; show tables", "gold.own is dropped; its files are in the folder _trash of the lake " +
			"gold.away is dropped; its files stay at " + outside + "/t there is no gold.away again"},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}
	if _, err := os.Stat(filepath.Join(outside, "t", "_delta_log")); err != nil {
		t.Error(err)
	}
	if kept, err := filepath.Glob(filepath.Join(lake, "_trash", "*gold.own")); err != nil || len(kept) != 1 {
		t.Errorf("%v, %v", kept, err)
	}
}

// A name that comes from a metastore comes back from there, so who drops it hears where to.
func TestDropFollowed(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	c, err := s.lake.Catalog(t.Context())
	for _, e := range []catalog.Entry{{Database: "theirs"}, {Database: "theirs", Name: "t", Location: "/their/t", Metastore: "thrift://metastore:9083"}} {
		if err == nil {
			err = c.Create(t.Context(), e)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	const want = "theirs.t is dropped; its files stay at /their/t; weir catalog follow brings the name back unless the table is dropped in thrift://metastore:9083, too"
	if got := strings.Join(ask(t, s, "drop table theirs.t"), " "); got != want {
		t.Errorf("gave %s\nwant %s", got, want)
	}
}

// A database is found in whatever letters it is named, and keeps those that it was made with. Of two that differ
// in that alone, as older versions and jobs could make them, each name reads and writes its own.
func TestDropAndRenameIgnoreLetterCase(t *testing.T) {
	s, _ := bothDialects(t)
	play(t, s, `
		create table db.K as select 1 as a
		create view db.V as select 2 as a
		alter table db.k rename to db.L
		alter view db.v rename to db.W
		select (from db.l) + (from db.w) => 3
		drop table if exists db.l
		drop view db.w
		from db.L !! db.L
		from db.W !! db.W`)
}

func TestDatabaseLetters(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake})
	for _, tt := range []struct{ text, want string }{
		{"create table Silver.orders as select 1 as id; create table if not exists silver.orders as select 2 as id", "Silver.orders is at version 0 silver.orders is at version 0"},
		{"create schema if not exists SILVER; insert into SILVER.orders select 3; select sum(id) from silver.Orders", "database SILVER already exists SILVER.orders is at version 1, 1 rows inserted 4"},
		{"create view silver.v as select max(id) as m from orders_not_there", ""},
		{"create view silver.v as select max(id) as m from SILVER.orders; select m from sILVER.v; select silver.orders.id from silver.orders where id = 3", "silver.v is a view 3 3"},
		{"use silver; select count(*) from orders; show tables in SILVER; show databases", "names without a database are those of silver 2 Silver.orders Silver.v Silver default"},
		{"alter table silver.orders rename to SILVER.sales; select count(*) from silver.sales@v0; drop view Silver.v; drop table sILVER.sales; use default; drop schema silver; show databases",
			"silver.orders is SILVER.sales 1 Silver.v is dropped sILVER.sales is dropped; its files are in the folder _trash of the lake names without a database are those of default database silver is dropped default"},
	} {
		if tt.want == "" {
			if err := s.Run(t.Context(), tt.text, &record{}); err == nil {
				t.Errorf("%s did not fail", tt.text)
			}
			continue
		}
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}

	ask(t, s, "create table c.t as select 1 as id; create table other.t as select 2 as id")
	if err := os.Rename(filepath.Join(lake, "other"), filepath.Join(lake, "C")); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(lake, "c")); err != nil {
		testenv.NotApplicable(t, "folders ignore the case of letters here")
	}
	for _, tt := range []struct{ text, want string }{
		{"select (select id from c.t), (select id from C.t), (select id from C.T)", "1|2|2"},
		{"select id from C.t@v0 union all select id from c.t@v0", "2 1"},
		{"select a.id, t.id from c.t a, C.t", "1|2"},
		{"insert into C.t select 5; select sum(id) from C.t; select sum(id) from c.t; select id from C.t where id = 5", "C.t is at version 1, 1 rows inserted 7 1 5"},
		{"create temp view sums as select c.id + t.id as n from c.t c, C.t where t.id = 5; select n from sums", "done 6"},
		{"use C; select count(*) from t; use c; select count(*) from t; use default", "names without a database are those of C 2 names without a database are those of c 1 names without a database are those of default"},
		{"show tables in C; show tables in c", "C.t c.t"},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}
}

// A temporary table hides the lake's table exactly while it exists, whatever the session has asked before.
func TestTemporaryTableHidesWhileItExists(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "CREATE TABLE d.t AS SELECT 1 AS n; USE d")
	for _, step := range [][2]string{
		{"FROM t", "1"},
		{"CREATE TEMP TABLE t AS SELECT 2 AS n", "2"},
		{"BEGIN; DROP TABLE t", "1"},
		{"ROLLBACK", "2"},
		{"DROP TABLE t", "1"},
		{"CREATE TEMP VIEW t AS SELECT 3 AS n", "3"},
		{"DROP VIEW t", "1"},
	} {
		ask(t, s, step[0])
		answers(t, s, "SELECT n FROM t WHERE n > 0", step[1])
	}
}
