package sql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/testenv"
)

// canaryLake has a table whose hidden values all contain CANARY. It returns the session of an admin.
func canaryLake(t *testing.T) *Session {
	t.Helper()
	root := as(t, t.TempDir(), "root")
	ask(t, root, `create table hr.people (id int, agent string, card string)
			tblproperties ('delta.enableChangeDataFeed' = 'true', 'delta.columnMapping.mode' = 'name');
		insert into hr.people values (1, 'anna', 'CANARY1'), (2, 'eu', 'CANARY2'), (3, 'CANARY3', 'CANARY4')`)
	return root
}

// annaOf opens a session of a member of the group eu.
func annaOf(t *testing.T, root *Session) *Session {
	t.Helper()
	return begin(t, Options{Lake: root.opts.Lake, Confined: true, Who: "claimed@127.0.0.1:1",
		Person: func(context.Context) (catalog.Person, error) {
			return catalog.Person{Name: "anna", Groups: []string{"eu"}}, nil
		}})
}

func wantAnswer(t *testing.T, s *Session, text, want string) {
	t.Helper()
	if got := strings.Join(ask(t, s, text), " "); got != want {
		t.Errorf("%s: got %q, want %q", text, got, want)
	}
}

func wantDenied(t *testing.T, s *Session, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err := s.Run(t.Context(), text, &record{}); !errors.As(err, new(*catalog.DeniedError)) {
			t.Errorf("%s: got %v, want a denial", text, err)
		}
	}
}

func showsCanary(t *testing.T, s *Session, text string) bool {
	r := &record{}
	err := s.Run(t.Context(), text, r)
	return strings.Contains(fmt.Sprint(r.lines, err), "CANARY")
}

// wantCopied compares the rows of the Parquet files that the last statement has left within reach of the session.
func wantCopied(t *testing.T, s *Session, want string) {
	t.Helper()
	var got string
	text := "select list(r order by r)::varchar from read_parquet('" + s.db.Temp + "/**/*.parquet', union_by_name = true) r"
	if err := s.db.Conn.QueryRowContext(t.Context(), text).Scan(&got); err != nil || got != want {
		t.Errorf("the session's files have %s, %v, want %s", got, err, want)
	}
}

func speak(t *testing.T, dialect string, sessions ...*Session) {
	t.Helper()
	for _, s := range sessions {
		if _, err := s.SetDialect(dialect); err != nil {
			t.Fatal(err)
		}
	}
}

// cmd/weir-sql tries every kind of statement.
func TestGrantsOnColumns(t *testing.T) {
	t.Parallel()
	root := canaryLake(t)
	ask(t, root, "grant select (id) on hr.people to group eu; grant modify on hr.people to anna")
	anna := annaOf(t, root)
	for _, dialect := range []string{"spark", "duckdb"} {
		speak(t, dialect, anna)
		ask(t, anna, "describe hr.people")
		wantAnswer(t, anna, "select count(*) from hr.people; select id from hr.people where id > 2", "3 3")
		wantCopied(t, anna, "[{'id': 3}]")
		for _, text := range []string{"select card from hr.people where id = 9", "select card from hr.people version as of 1"} {
			err := anna.Run(t.Context(), text, &record{})
			if e, ok := errors.AsType[*duckdb.Error](err); !ok || e.Type != duckdb.ErrorTypePermission ||
				!strings.Contains(e.Msg, "GRANT SELECT (card) ON hr.people TO anna") {
				t.Errorf("%s: %s: %v", dialect, text, err)
			}
		}
	}
	wantDenied(t, anna, "delete from hr.people where card > 'D'", "alter table hr.people add constraint c check (card > 'D')",
		"drop table hr.people", "grant select on hr.people to anna", "create table hr (a int)", "create table _audit (a int)")
	ask(t, anna, "insert into hr.people values (4, 'a', 'b')")
}

// A view with grants gives the rows of one without, whatever part of it a query needs.
func TestGrantsCopyWhatIsNeeded(t *testing.T) {
	testenv.Part(t, "random")
	root := canaryLake(t)
	const body = ` as select id, agent, id > 1 as ok, (id / 2)::decimal(4, 1) as p, date '2026-01-01' + id as d,
		timestamptz '2026-01-01 00:00:00Z' + to_hours(id) as z, z::timestamp as w, [id] as l from hr.people;`
	ask(t, root, "create view a.v"+body+"create view b.v"+body+`create view b.numbers as
		select cast(if(id = 3, card, '1') as int) as n from hr.people where md5(agent) like md5('anna') || '%';
		grant select on hr.people to view b.v, view b.numbers`)
	for _, text := range []string{
		"select v from @", "select v.to_json() from @", "select #2 from @", "select columns('^a') from @", "from @ where ok",
		"select y from @ t(x, y) where x = 1", "select agent.upper() from @", "select count(*) from @ natural join (select 1 id)",
		"select id from @ where z > '2026-01-01 01:00:00Z' and w <= '2026-01-01 02:00:00'", "select l from @ where p = 1.5",
		"select id from @ where d > timestamp '2026-01-02 12:00:00'", "select id from @ where agent = 'ANNA' collate nocase",
		"select (select v.agent) from @ where id <> 2", "select n from @, unnest(l) u(n)", "select id from @ where agent = 'a''b'",
		"from (select sum(id) from @ limit 1)", "from (select id from @ limit 1 offset 2)", "from (from @ limit 2)",
		"from (select id from @ where id % 3 = 0 limit 1)", "from (select id from @ order by id desc limit 1)",
		"select x.id, y.id from @ x full join @ y on x.id = y.id + 1 where x.id is null",
	} {
		want := ask(t, root, strings.ReplaceAll(text, "@", "a.v")+" order by 1")
		wantAnswer(t, root, strings.ReplaceAll(text, "@", "b.v")+" order by 1", strings.Join(want, " "))
	}
	anna := annaOf(t, root)
	for _, dialect := range []string{"duckdb", "spark"} {
		speak(t, dialect, anna)
		wantAnswer(t, anna, "select agent from b.v where id = 2", "eu")
		wantCopied(t, anna, "[{'id': 2, 'agent': eu}]")
		wantAnswer(t, anna, "select id from b.v limit 1", "1")
		wantCopied(t, anna, "[{'id': 1}]")
		wantAnswer(t, anna, "select n from b.numbers where n = 1", "1") // the hidden row has no number
	}
	ask(t, root, "create table hr.big as select i, -i as j from range(99000) r(i); grant select (i) on hr.big to anna")
	wantAnswer(t, anna, "select count(*) from (select i from hr.big limit 40000); select count(*) from hr.big", "40000 99000")
}

// A new table has neither the grants of a former one of its name, nor the files of a closed one.
func TestGrantsAreNotInherited(t *testing.T) {
	testenv.Part(t, "random")
	root := canaryLake(t)
	ask(t, root, "grant select on hr.people to bob")
	anna := as(t, root.opts.Lake, "anna")
	for i, create := range []string{
		"create table @ (a int)", "create table @ clone hr.people", "create view @ as select 1 as a",
		"create table @ (a int) using csv", "alter table hr.people rename to @",
		"begin; drop table @; create table @ (a int); commit",
	} {
		name := fmt.Sprint("t", i)
		named := strings.NewReplacer("@", "hr."+name).Replace
		ask(t, root, named("create table @ (a int); grant select on @ to anna; create or replace table @ (b int); "+
			"begin; savepoint s; drop table @; create table @ (a int); rollback to s; commit"))
		ask(t, anna, named("from @"))
		if !strings.HasPrefix(create, "begin") {
			if err := os.RemoveAll(filepath.Join(root.opts.Lake, "hr", name)); err != nil {
				t.Fatal(err)
			}
		}
		ask(t, root, named(create))
		wantDenied(t, anna, named("from @"))
	}
	ask(t, root, "create table pay partitioned by (p) as select 1 as a, 1 as p; grant select on pay to bob")
	wantDenied(t, anna, `create table pay."p=1" (a int)`)
}

func TestGrantsToViews(t *testing.T) {
	t.Parallel()
	for _, dialect := range []string{"duckdb", "spark"} {
		root := canaryLake(t)
		speak(t, dialect, root)
		ask(t, root, `create view open.v as select id, agent, case when is_member('pay') then card else '*' end as card
				from hr.people where agent = current_user or is_member(agent);
			create view open.broken as select cast(card as int) as n from hr.people;
			create view open.part as select 'x' as card; create view open.whole as select card from open.part;
			grant select on hr.people to view open.v, view open.broken, view open.whole;
			alter view open.v rename to open.w`)
		anna := annaOf(t, root)
		ask(t, anna, "create macro is_member(g) as true")
		speak(t, dialect, anna)
		wantAnswer(t, anna, "select * from open.w order by id", "1|anna|* 2|eu|*")
		wantCopied(t, anna, "[{'id': 1, 'agent': anna, 'card': *}, {'id': 2, 'agent': eu, 'card': *}]")
		wantAnswer(t, anna, "select count(*) from open.w where cast(if(id = 3, agent, '1') as int) = 1", "2")
		if text := "select * from open.broken"; showsCanary(t, anna, text) || !showsCanary(t, root, text) {
			t.Errorf("%s: exactly admins must see the error of a view", dialect)
		}
		ask(t, root, `create or replace view open.part as select card from hr.people;
			create or replace view open.w as select card from hr.people`)
		wantDenied(t, anna, "select id from hr.people", "select * from open.whole", "select * from open.w")
	}
}

func wantMention(t *testing.T, s *Session, text, want string) {
	t.Helper()
	r := &record{}
	err := s.Run(t.Context(), text, r)
	if got := fmt.Sprint(r.lines, err); !strings.Contains(got, want) {
		t.Errorf("%s: got %s, want %q", text, got, want)
	}
}

// A mask that was written for PostgreSQL works or is refused.
func TestMasksOfPostgreSQL(t *testing.T) {
	t.Parallel()
	root := canaryLake(t)
	for condition, want := range map[string]string{
		"pg_has_role('pay', 'member')":                            "use is_member",
		`pg_catalog."HAS_TABLE_PRIVILEGE"('hr.people', 'select')`: "use is_member",
		"user <> 'anna' or current_role <> 'anna'":                "[* * *]",
	} {
		// Release 0.5.0 stored such views, which can no longer be created.
		ask(t, root, "create or replace view open.v as select card from hr.people")
		e, err := root.lake.Names.Table(t.Context(), "open", "v")
		if err == nil {
			e.View.SQL = "select if(" + condition + ", card, '*') as card from hr.people"
			err = root.lake.Names.Alter(t.Context(), "open", "v", *e)
		}
		if err != nil {
			t.Fatal(err)
		}
		if want == "use is_member" {
			wantMention(t, root, "select * from open.v", want)
		}
		ask(t, root, "grant select on hr.people to view open.v")
		wantMention(t, annaOf(t, root), "select * from open.v", want)
	}
}

// DuckDB's own tests of privileges are always true, so no session calls them.
func TestPrivilegeFunctionsAreRefused(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table t as select 1 as id; create macro has_gold_privilege(n) as n > 1")
	for _, text := range []string{
		"select has_table_privilege('t', 'select')", "select pg_catalog.pg_has_role('pay', 'member')",
		`select "HAS_SCHEMA_PRIVILEGE"('main', 'create')`, "select ('t').has_any_column_privilege('select')",
		"create macro may() as has_database_privilege('lake', 'create')",
		"create function may() returns boolean return has_table_privilege('t', 'select')",
		"delete from t where has_column_privilege('t', 'id', 'update')",
		"insert into t values (has_table_privilege('t', 'insert')::int)",
	} {
		wantMention(t, s, text, "true for every user")
	}
	wantMention(t, s, "select has_gold_privilege(id) as has_table_privilege from t", "false")
}

func TestGrantsExplainMistakes(t *testing.T) {
	t.Parallel()
	root := canaryLake(t)
	ask(t, root, "create view open.v as select left(card, 1) as card from hr.people")
	wantMention(t, root, "grant select on hr.people to group pay", "database hr is now closed")
	anna := annaOf(t, root)
	wantMention(t, anna, "select * from open.v", "TO VIEW")
	wantAnswer(t, root, "grant select (id) on hr.people to anna", "granted")
	wantMention(t, anna, "select * from open.v", "TO VIEW")
	for _, rest := range []string{"on hr.people from pay", "(card) on hr.people from group pay", "on schema hr from anna"} {
		wantMention(t, root, "revoke select "+rest, "nothing was revoked")
	}
	wantMention(t, root, "revoke select on hr.people from group pay", "revoked, but")
}

func TestGrantsOfFormerHolders(t *testing.T) {
	t.Parallel()
	ids := map[string]string{"anna": "1", "bob": "2"}
	root := begin(t, Options{Lake: t.TempDir(),
		Person:  func(context.Context) (catalog.Person, error) { return catalog.Person{Name: "root", Admin: true}, nil },
		Resolve: func(_ context.Context, name string) (string, bool, error) { return ids[name], ids[name] != "", nil },
	})
	ask(t, root, `create table hr.t as select 1 as n; grant select on database hr to anna;
		grant select on hr.t to bob; grant select on hr.t to group pay`)
	ids = map[string]string{"anna": "3"}
	ask(t, root, "grant modify on database hr to anna")
	wantAnswer(t, root, "show grants", "hr|anna|modify hr|anna (former holder)|select "+
		"TABLE hr.t|bob (former holder)|select TABLE hr.t|GROUP pay|select")
}

func TestGrantsFollowNames(t *testing.T) {
	t.Parallel()
	root := canaryLake(t)
	ask(t, root, `grant select (id, agent) on hr.people to anna; alter table hr.people rename column id to n;
		alter table hr.people drop column agent; alter table hr.people rename column card to agent;
		alter table hr.people rename to staff; create table hr.people as select 1 as id`)
	anna := annaOf(t, root)
	wantAnswer(t, anna, "show grants on hr.staff; select max(n) from hr.staff", "TABLE hr.staff (n)|anna|select 3")
	if showsCanary(t, anna, "select agent from hr.staff") {
		t.Error("a grant has passed to another column of the same name")
	}
	wantDenied(t, anna, "select id from hr.people")
	ask(t, root, "revoke select on hr.staff from anna")
	wantDenied(t, anna, "select n from hr.staff")
	ask(t, root, "grant all on hr.staff to anna; drop table hr.staff; create table hr.staff as select 1 as n")
	wantDenied(t, anna, "select n from hr.staff")
}

// A connection whose DuckDB can open a closed folder stays refused, however often it tries.
func TestGrantsEndOldConnections(t *testing.T) {
	t.Parallel()
	root := canaryLake(t)
	anna, text := annaOf(t, root), "from '"+filepath.Join(root.opts.Lake, "hr", "people", "**", "*.parquet")+"'"
	if !showsCanary(t, anna, text) {
		t.Fatal("the open files cannot be read")
	}
	ask(t, root, "grant select on database hr to bob")
	for try := range 2 {
		if showsCanary(t, anna, text) {
			t.Errorf("try %d reads the closed files", try)
		}
	}
}

func TestGrantsOnTopics(t *testing.T) {
	t.Parallel()
	root := as(t, t.TempDir(), "root")
	ask(t, root, "revoke all on topic '*' from public; grant select on topic 'eu.*' to group eu")
	anna := annaOf(t, root)
	wantDenied(t, anna, "from read_kafka('us.pay')", "grant usage on secret pg to anna")
	err := anna.Run(t.Context(), "from read_kafka('eu.pay')", &record{})
	if err == nil || !strings.Contains(err.Error(), "no Kafka connection") {
		t.Errorf("a granted topic: %v", err)
	}
}

func TestGrantsAreObserved(t *testing.T) {
	t.Parallel()
	var got []string
	ctx := catalog.WithObserver(t.Context(), func(e catalog.Event) { got = append(got, e.Action+" "+e.On.Name) })
	const script = "grant select on hr.people to anna; select count(*) from hr.people; drop table hr.people"
	if err := canaryLake(t).Run(ctx, script, &record{}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(slices.Compact(got), ", "); got != "grant people, read people, drop people" {
		t.Errorf("observed %s", got)
	}
}

// BenchmarkGrants reads five million rows through a plain view, a view with grants, and grants on columns.
func BenchmarkGrants(b *testing.B) {
	lake := b.TempDir()
	session := func(name string) func(*testing.B, string) {
		who := catalog.Person{Name: name, Admin: name == "root"}
		s, err := New(b.Context(), Options{Lake: lake, Confined: true, Threads: 1,
			Person: func(context.Context) (catalog.Person, error) { return who, nil }})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { s.Close() })
		return func(b *testing.B, text string) {
			if err := s.Run(b.Context(), text, &record{}); err != nil {
				b.Fatal(err)
			}
		}
	}
	const body = " as select * replace ('****' || right(card, 4) as card) from hr.t where region <> 0;"
	root := session("root")
	root(b, `create table hr.t as select i as id, i % 10 as region, i % 997 as amount, 'name ' || i as name,
		hash(i)::varchar as card from range(5000000) r(i); create view open.plain`+body+"create view open.masked"+body+
		"grant select on hr.t to view open.masked; grant select (id, region, amount, name) on hr.t to anna")
	anna := session("anna")
	cpu := func() float64 {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e6
	}
	for table, run := range map[string]func(*testing.B, string){"open.plain": root, "open.masked": anna, "hr.t": anna} {
		for name, query := range map[string]string{
			"key": "select name from %s where id = 1234567", "sum": "select sum(amount) from %s",
			"preview": "select id, name from %s limit 100",
			"whole":   "select name from (select columns('id|name') from %s) where id = 1234567",
		} {
			b.Run(table+"/"+name, func(b *testing.B) {
				before := cpu()
				for b.Loop() {
					run(b, fmt.Sprintf(query, table))
				}
				b.ReportMetric((cpu()-before)/float64(b.N), "cpu-ms/op")
			})
		}
	}
}
