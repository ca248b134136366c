package jobs

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A testDatabase is an empty database. query runs a statement, and returns the first column of its rows.
type testDatabase struct {
	kind, url, user string
	query           func(sql string) []string
}

func newPostgresDatabase(t *testing.T) testDatabase {
	server := must(url.Parse(testenv.Server(t, "postgres", "WEIR_POSTGRES")))(t)
	connect := func() func(string) []string {
		conn := must(pgx.Connect(t.Context(), server.String()))(t)
		t.Cleanup(func() { rig.Check(t, conn.Close(context.Background())) })
		return func(sql string) []string {
			return must(pgx.CollectRows(must(conn.Query(context.Background(), sql))(t), pgx.RowTo[string]))(t)
		}
	}
	admin, name := connect(), "p_"+strings.ToLower(rand.Text()[:10])
	admin("CREATE DATABASE " + name)
	t.Cleanup(func() {
		admin("SELECT pg_terminate_backend(pid, 10000)::text FROM pg_stat_activity WHERE datname = '" + name + "'")
		admin("DROP DATABASE " + name)
	})
	server.Path = "/" + name
	return testDatabase{"postgres", "postgres://" + server.Host + server.Path, server.User.Username(), connect()}
}

func newMySQLDatabase(t *testing.T, address string) testDatabase {
	conn, name := must(client.Connect(address, "root", "", ""))(t), "p_"+strings.ToLower(rand.Text()[:10])
	db := testDatabase{"mysql", "mysql://" + address + "/" + name, "root", func(sql string) (all []string) {
		r := must(conn.Execute(sql))(t)
		for i := 0; r.HasResultset() && i < r.RowNumber(); i++ {
			all = append(all, must(r.GetString(i, 0))(t))
		}
		return all
	}}
	db.run("CREATE DATABASE " + name + "; USE " + name)
	t.Cleanup(func() {
		db.run("DROP DATABASE " + name)
		rig.Check(t, conn.Close())
	})
	return db
}

func (db testDatabase) run(statements string) {
	for statement := range strings.SplitSeq(statements, ";") {
		db.query(statement)
	}
}

func (db testDatabase) table(name string) testSink {
	return testSink{
		options: fmt.Sprintf("'%s', 'url' = '%s', 'user' = '%s', 'table' = '%s'", db.kind, db.url, db.user, name),
		rows:    func() []string { return db.query("SELECT concat(id, '=', v) FROM " + name) },
		put:     func() { db.run("INSERT INTO " + name + " VALUES (0, 0)") },
	}
}

// awaitSlots waits until a database of PostgreSQL has so many replication slots, and as many publications.
func (p *sinkProject) awaitSlots(db testDatabase, n int) {
	p.Helper()
	if db.kind == "postgres" {
		p.gets(testSink{rows: func() []string {
			return db.query("SELECT count(*)::text FROM pg_replication_slots WHERE database = current_database() " +
				"UNION SELECT count(*)::text FROM pg_publication")
		}}, fmt.Sprint(n))
	}
}

func TestProjectsOnPostgres(t *testing.T) {
	testenv.QuickPart(t, "databases")
	testProjectsOn(t, newPostgresDatabase, "ALTER COLUMN %s TYPE text")
}

func TestProjectsOnMySQL(t *testing.T) {
	testenv.Part(t, "databases")
	for address := range strings.SplitSeq(testenv.Server(t, "mysql", "WEIR_MYSQL"), ",") {
		testProjectsOn(t, func(t *testing.T) testDatabase { return newMySQLDatabase(t, address) }, "MODIFY %s text")
	}
}

func testProjectsOn(t *testing.T, create func(*testing.T) testDatabase, retype string) {
	const items = "CREATE TABLE items (id int PRIMARY KEY, v bigint); INSERT INTO items VALUES "
	start := func(t *testing.T) (p *sinkProject, first, second testDatabase) {
		first, second = create(t), create(t)
		first.run(items + "(1, 10), (2, 20)")
		second.run(items + "(2, 21), (7, 70)")
		return newSinkProject(t), first, second
	}
	t.Run("sink", func(t *testing.T) {
		db := create(t)
		db.run("CREATE TABLE o (id int PRIMARY KEY, v bigint)")
		newSinkProject(t).changeKeyedInsert(db.table("o"))
	})
	t.Run("mirror", func(t *testing.T) {
		p, db, other := start(t)
		view := p.table("all")
		p.Write("copy.yaml", fmt.Sprintf("flow: copy\nsource: {%s: {url: %q, user: %s, tables: [items]}}\n"+
			"sink: {delta: {table: 's.{table}'}}\n", db.kind, db.url, db.user))
		p.Write("serve.sql", "CREATE MATERIALIZED VIEW s.all AS SELECT * FROM s.items")
		p.apply("create")
		p.gets(view, "1=10 2=20")
		for _, step := range [][2]string{
			{"ADD COLUMN w int DEFAULT 5", "1=10=5 2=20=5"},
			{"RENAME COLUMN w TO a", "5=1=10 5=2=20"},
			{fmt.Sprintf(retype, "a"), "5=1=10 5=2=20"},
			{"DROP COLUMN a", "1=10 2=20"},
		} {
			db.run("ALTER TABLE items " + step[0])
			p.apply("rebuild")
			p.has(view, step[1])
			p.apply("", "--dry-run")
		}
		p.Edit("weir.yaml", "jobs:", "tables: {s.items: {columns: {id: int, v: 'long?'}}}\njobs:")
		p.Edit("copy.yaml", db.url, other.url)
		p.apply("")
		p.gets(view, "2=21 7=70")
		p.awaitSlots(db, 0)
		p.apply("", "--dry-run")

		p.Edit("copy.yaml", other.url, db.kind+"://"+rig.FreeAddress(t)+"/none")
		if out, err := p.tryApply("--yes"); err == nil || !strings.Contains(string(out), "connection refused") {
			t.Errorf("an apply without the database gives %v: %s", err, out)
		}
	})
	t.Run("captured view", func(t *testing.T) { testViewFollows(t, create(t), retype) })
	t.Run("captured table", func(t *testing.T) {
		p, db, other := start(t)
		view, sink := p.table("all"), p.table("o")
		p.Write("serve.sql", keyedTable("items", db.table("items"))+keyedTable("o", sink)+
			"INSERT INTO o SELECT id, 0 FROM items;\nCREATE MATERIALIZED VIEW s.all AS SELECT id FROM items")
		rebuilds := "rebuild rebuild"
		if db.kind == "postgres" { // dropping the old slot needs consent
			rebuilds = "rebuild! rebuild!"
		}
		p.apply("create create")
		p.gets(view, "1 2")
		p.Edit("serve.sql", "id, 0", "id, v")
		p.Edit("serve.sql", "id FROM", "id, v FROM")
		p.apply(rebuilds)
		p.has(view, "1=10 2=20")
		p.awaitSlots(db, 1)

		p.Edit("serve.sql", db.url, other.url)
		p.apply(rebuilds)
		p.has(sink, "2=21 7=70")
		p.awaitSlots(db, 0)
		other.run("DELETE FROM items WHERE id = 2")
		p.gets(view, "7=70")

		p.Write("serve.sql", pairsTable+"CREATE MATERIALIZED VIEW s.other AS SELECT id FROM n")
		p.apply("create remove! remove!")
		p.awaitSlots(other, 0)
	})
}

// A named slot has one reader, so the INSERT continues, and a delete still finds a key of the old query.
func TestInsertContinuesOnNamedSlot(t *testing.T) {
	testenv.QuickPart(t, "databases")
	db := newPostgresDatabase(t)
	db.run("CREATE TABLE items (id int PRIMARY KEY, v bigint); INSERT INTO items VALUES (1, 10), (2, 20), (3, 30)")
	p, items := newSinkProject(t), db.table("items")
	items.options += ", 'slot' = 's_" + strings.ToLower(rand.Text()) + "'"
	sink := p.table("o")
	p.Write("serve.sql", keyedTable("items", items)+keyedTable("o", sink)+"INSERT INTO o SELECT id, 0 FROM items")
	p.apply("create")
	p.gets(sink, "1=0 2=0 3=0")
	p.Edit("serve.sql", "id, 0", "id, v")
	p.apply("continue!")
	db.run("DELETE FROM items WHERE id = 1; UPDATE items SET v = 21 WHERE id = 2")
	p.gets(sink, "2=21 3")
	p.awaitSlots(db, 1)
}
