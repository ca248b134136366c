package jobs

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A followedView is a view of totals over a captured table. The database computes the same query.
type followedView struct {
	*sinkProject
	db testDatabase
}

func newFollowedView(t *testing.T, db testDatabase, options string) followedView {
	db.run("CREATE TABLE items (id int PRIMARY KEY, v bigint, w bigint, unread int)")
	var rows []string
	for id := range 5000 {
		rows = append(rows, fmt.Sprintf("(%d, %d, %d, 0)", id, id%7, id%100))
	}
	db.run("INSERT INTO items VALUES " + strings.Join(rows, ", "))
	p := followedView{newSinkProject(t), db}
	p.Write("serve.sql", "CREATE TABLE items (id INT, v BIGINT, w BIGINT, PRIMARY KEY (id) NOT ENFORCED) "+
		"WITH ('connector' = "+db.table("items").options+options+");\n"+
		"CREATE MATERIALIZED VIEW s.totals AS SELECT count(*) AS a, sum(v) AS b, max(w) AS c FROM items;\n"+
		"CREATE MATERIALIZED VIEW s.few AS SELECT id, v FROM items WHERE id < 3")
	p.apply("create create")
	p.follows("SELECT 1")
	return p
}

// follows runs statements, and waits until the views equal their queries.
func (p followedView) follows(statements string) {
	p.Helper()
	p.db.run(statements)
	const totals = "SELECT concat_ws('=', count(*), sum(CAST(v AS decimal(10))), max(w)) FROM items"
	p.gets(p.table("totals"), p.db.query(totals)[0])
	p.gets(p.table("few"), strings.Join(p.db.query("SELECT concat(id, '=', v) FROM items WHERE id < 3 ORDER BY id"), " "))
}

func (p followedView) rebuild(view string) {
	p.Helper()
	if out, err := p.weir("rebuild", view, "--yes"); err != nil {
		p.Fatalf("%v\n%s", err, out)
	}
}

// failsAt runs statements, after which the job must fail and name a column.
func (p followedView) failsAt(statements, column string) {
	p.Helper()
	p.db.run(statements)
	client := must(api.NewClient(api.Options{Addresses: []string{p.cluster.address}}))(p.t)
	testenv.Within(p, testenv.Patience, "a failure at "+column, func() error {
		reason := must(client.Job(p.Context(), "serve"))(p.t).Reason
		if !strings.Contains(reason, column) {
			return fmt.Errorf("the reason is %q", reason)
		}
		return nil
	})
}

func testViewFollows(t *testing.T, db testDatabase, retype string) {
	p := newFollowedView(t, db, "")
	const alter = "ALTER TABLE items "
	p.follows(alter + "RENAME COLUMN v TO x;" + alter + "RENAME COLUMN w TO v;" + alter + "RENAME COLUMN x TO w;" +
		"UPDATE items SET v = 9 WHERE id = 1")
	p.follows(alter + "RENAME COLUMN unread TO other; UPDATE items SET v = 10 WHERE id = 1")
	p.follows(alter + "DROP COLUMN v;" + alter + "ADD COLUMN v bigint DEFAULT 4")
	p.follows(alter + fmt.Sprintf(retype, "v") + "; UPDATE items SET v = '11' WHERE id = 1")
	p.failsAt(alter+"RENAME COLUMN w TO x; UPDATE items SET v = '12' WHERE id = 1", "the column w")
	p.follows(alter + "RENAME COLUMN x TO w")

	// No version has a part of a new snapshot, or a null for the column that was missing.
	store := deltalake.NewFolderStore(p.cluster.options.Lake + "/s/totals")
	table, whole := must(deltalake.Open(t.Context(), store, deltalake.TableOptions{}))(t), false
	for version := range table.Latest().Version() + 1 {
		rows := cluster.Rows(p, must(table.At(t.Context(), version))(t))
		complete := slices.ContainsFunc(rows, func(row string) bool { return strings.HasPrefix(p.valuesOf(row), "5000=") })
		if whole && !complete {
			t.Errorf("version %d has %v", version, rows)
		}
		whole = whole || complete
	}

	p.rebuild("serve")
	p.awaitSlots(db, 1)
	p.follows("TRUNCATE items; INSERT INTO items (id, v, w) VALUES (2, '5', 6), (9000, '1', 1)")
	p.apply("", "--dry-run")

	// A job that fails at a renamed column takes the new name from an apply.
	p.failsAt(alter+"RENAME COLUMN w TO x", "the column w")
	p.Edit("serve.sql", "w BIGINT", "x BIGINT")
	p.Edit("serve.sql", "max(w)", "max(x)")
	must(p.tryApply("--yes"))(t)
	db.run("UPDATE items SET x = 8 WHERE id = 2")
	p.gets(p.table("totals"), "2=6=8")
	p.failsAt("UPDATE items SET v = 'many'", "field v")
}

// The new snapshot takes over a slot that the user has named, so the other view of that source is rebuilt too.
func TestRebuildOnNamedSlot(t *testing.T) {
	testenv.Part(t, "databases")
	p := newFollowedView(t, newPostgresDatabase(t), ", 'slot' = 's_"+strings.ToLower(rand.Text())+"'")
	p.rebuild("s.totals")
	p.follows("DELETE FROM items WHERE id IN (1, 4000)")
	p.awaitSlots(p.db, 1)
	p.apply("", "--dry-run")
}

// No change names the rows of a new snapshot, so a reader of changes must not go on with swapped columns.
func TestChangesAsRowsFailAtSwappedColumns(t *testing.T) {
	testenv.Part(t, "databases")
	p := followedView{newSinkProject(t), newPostgresDatabase(t)}
	p.db.run("CREATE TABLE items (id int PRIMARY KEY, v int, w int, unread int); INSERT INTO items VALUES (1, 2, 3, 4)")
	p.Write("serve.sql", "CREATE TABLE items (id INT, v INT, operation STRING METADATA) WITH ('connector' = "+
		p.db.table("items").options+");\nCREATE MATERIALIZED VIEW s.log AS SELECT id, v FROM items")
	p.apply("create")
	p.gets(p.table("log"), "1=2")
	p.db.run("ALTER TABLE items RENAME unread TO other; INSERT INTO items VALUES (5, 6, 7, 8)")
	p.gets(p.table("log"), "1=2 5=6")
	p.failsAt("ALTER TABLE items RENAME v TO x; ALTER TABLE items RENAME w TO v", "copied again")
}
