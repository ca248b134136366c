package sql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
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

// wantCleanFiles checks the Parquet files that the last statement has left within reach of the session.
func wantCleanFiles(t *testing.T, s *Session) {
	t.Helper()
	found := 0
	err := filepath.WalkDir(s.db.Temp, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".parquet" {
			return err
		}
		found++
		var rows string
		err = s.db.Conn.QueryRowContext(t.Context(), "select list(r)::varchar from '"+path+"' r").Scan(&rows)
		if strings.Contains(rows, "CANARY") {
			t.Errorf("%s has %s", path, rows)
		}
		return err
	})
	if err != nil || found == 0 {
		t.Errorf("%d files, %v", found, err)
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

// Statements that show an admin the canary show it to nobody with a grant on another table or column.
func TestGrantsHideCanary(t *testing.T) {
	t.Parallel()
	root := canaryLake(t)
	ask(t, root, `create table hr.sites as select 7 as id; create view open.v as select card from hr.people;
		grant select on hr.sites to bob; grant select (id) on hr.people to group eu; grant modify on hr.people to anna`)
	anna, bob := annaOf(t, root), as(t, root.opts.Lake, "bob")
	files := filepath.Join(root.opts.Lake, "hr", "people", "**", "*.parquet")
	admin := as(t, root.opts.Lake, "root")
	for dialect, own := range map[string][]string{
		"duckdb": {
			"select p from hr.people p", "summarize hr.people", "select * from parquet_metadata('" + files + "')",
			"select q.card from hr.people, query('from hr.people') q",
		},
		"spark": {"select struct(*) from hr.people"},
	} {
		speak(t, dialect, admin, anna, bob)
		for _, text := range append(own,
			"select * from hr.people", "select max(card) from HR.PEOPLE", "select * from open.v",
			"select card from hr.people version as of 1", "select * from table_changes('hr.people', 1)",
			"select id from hr.people where cast(card as int) = 1", "select * from read_parquet('"+files+"')",
		) {
			for _, s := range []*Session{admin, anna, bob} {
				if got := showsCanary(t, s, text); got != (s == admin) {
					t.Errorf("%s, %s, %s: canary = %v", dialect, s.opts.Who, text, got)
				}
			}
		}
		wantAnswer(t, bob, "show tables in hr; select id from hr.sites", "hr.sites 7")
		wantAnswer(t, anna, "select count(*) from hr.people; select id from hr.people where id > 2", "3 3")
		wantCleanFiles(t, anna)
		err := anna.Run(t.Context(), "select count(*) from hr.people where card > 'D'", &record{})
		if err == nil || !strings.Contains(err.Error(), "permission denied for column card") {
			t.Errorf("%s: a filter on a hidden column: %v", dialect, err)
		}
		wantDenied(t, anna, "describe history hr.people", "describe detail hr.people", "show partitions hr.people",
			"delete from hr.people where card > 'D'", "update hr.people set id = length(card)",
			"alter table hr.people add constraint c check (card > 'D')", "create table open.c deep clone hr.people",
			"drop table hr.people", "grant select on hr.people to anna")
	}
	speak(t, "duckdb", anna, bob)
	ask(t, anna, "insert into hr.people values (4, 'a', 'b')")
	wantAnswer(t, bob, "select table_name from information_schema.columns where table_schema = 'hr'; show grants",
		"sites TABLE hr.sites|bob|select")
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
		wantCleanFiles(t, anna)
		wantAnswer(t, anna, "select count(*) from open.w where cast(if(id = 3, agent, '1') as int) = 1", "2")
		if text := "select * from open.broken"; showsCanary(t, anna, text) || !showsCanary(t, root, text) {
			t.Errorf("%s: exactly admins must see the error of a view", dialect)
		}
		ask(t, root, `create or replace view open.part as select card from hr.people;
			create or replace view open.w as select card from hr.people`)
		wantDenied(t, anna, "select id from hr.people", "select * from open.whole", "select * from open.w")
	}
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
