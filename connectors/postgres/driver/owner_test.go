package driver

import (
	"maps"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
)

// from returns the database as a new node of a cluster sees it.
func (d *database) from(cluster, store string) *database {
	other := &database{t: d.t, c: d.c, settings: maps.Clone(d.settings)}
	maps.Copy(other.settings, map[string]string{"cluster.id": cluster, "cluster.store": store, "node.dir": d.t.TempDir()})
	return other
}

// stopAfter reads some rows, stops the source and returns its position.
func (d *database) stopAfter(x *batchtest.Reading, rows ...string) []dataflow.SplitState {
	d.t.Helper()
	d.want(x.Rows(len(rows)), rows...)
	at := x.Snapshot()
	d.stop(x)
	return at
}

// stop closes a source, and waits until the server has released its slot.
func (d *database) stop(x *batchtest.Reading) {
	x.Close()
	for d.one("SELECT count(*) FROM pg_replication_slots WHERE active AND database = current_database()") != "0" {
	}
}

func (d *database) wantRefused(words string, options ...string) {
	d.t.Helper()
	_, err := d.open(nil, options...)
	wantStop(d.t, err, words, "pg_drop_replication_slot")
}

func TestSlotOwner(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t) // it has no identity, and so records no owner, like an older version
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY)")
	d.do("INSERT INTO a VALUES (1)", "INSERT INTO b VALUES (7)")
	prod, staging := d.from("1", "prod"), d.from("2", "staging")
	at := d.stopAfter(d.mustOpen(nil, "tables", "a"), "insert id=1")
	staging.wantRefused("no record", "tables", "a")

	d.do("COMMENT ON PUBLICATION weir_shop_source IS 'Ann''s note'", "INSERT INTO a VALUES (2)")
	at = d.stopAfter(prod.mustOpen(at, "tables", "a"), "insert id=2") // adopts it
	comment := d.one("SELECT obj_description(oid, 'pg_publication') FROM pg_publication")
	d.want([]string{comment}, "Ann's note\n"+ownerPrefix+`{"pipeline":"shop","cluster":"1","store":"prod"}`)
	staging.settings["pipeline.checkpointed"] = "true"
	staging.wantRefused("of another cluster", "tables", "b") // which would also take a out of the publication
	d.stopAfter(staging.mustOpen(nil, "tables", "b", "slot", "staging"), "insert id=7")
	elsewhere := d.from("1", "prod")
	elsewhere.settings["connections.postgres.default.url"] = testenv.Server(t, "postgres", "WEIR_POSTGRES")
	elsewhere.wantRefused("belongs to the database", "tables", "a")

	d.do("DELETE FROM a WHERE id = 2")
	at = d.stopAfter(d.from("3", "new").mustOpen(at, "tables", "a"), "delete id=2") // a savepoint in a new cluster
	prod.wantRefused("of another cluster", "tables", "a")
	d.stopAfter(d.from("4", "new").mustOpen(nil, "tables", "a"), "insert id=1")   // --fresh after a recovery
	d.stopAfter(d.from("4", "moved").mustOpen(nil, "tables", "a"), "insert id=1") // the store has a new endpoint
	_, err := prod.open(at, "tables", "b")
	wantStop(t, err, "it was recreated")
	d.want([]string{d.one("SELECT tablename FROM pg_publication_tables WHERE pubname = 'weir_shop_source'")}, "a")

	d.do("SELECT pg_drop_replication_slot('weir_shop_source')")
	at = d.stopAfter(staging.mustOpen(nil, "tables", "a"), "insert id=1")

	// The negative control: without an identity, a second start destroys the slot.
	d.do("INSERT INTO b VALUES (8)")
	d.stopAfter(d.mustOpen(nil, "tables", "a"), "insert id=1")
	_, err = staging.open(at, "tables", "a")
	wantStop(t, err, "it was recreated")
}

// A user who may only read cannot record an owner. Its slot is protected all the same.
func TestSlotOfReadOnlyUser(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)", "CREATE PUBLICATION given FOR TABLE a",
		"DROP ROLE IF EXISTS slot_reader", "CREATE ROLE slot_reader LOGIN REPLICATION", "GRANT SELECT ON a TO public")
	const url = "connections.postgres.default.url"
	options, admin := []string{"tables", "a", "publication", "given"}, d.from("1", "prod")
	d.settings[url] = strings.Replace(d.settings[url], "postgres@", "slot_reader@", 1)
	prod, staging := d.from("1", "prod"), d.from("2", "staging")
	for range 2 { // it restarts before its first checkpoint
		d.stopAfter(prod.mustOpen(nil, options...), "insert id=1")
	}
	staging.wantRefused("no record", options...)
	otherNode := d.from("1", "prod")
	otherNode.settings["pipeline.checkpointed"] = "true"
	at := d.stopAfter(otherNode.mustOpen(nil, options...), "insert id=1")

	d.do("SELECT pg_create_logical_replication_slot('prepared', 'pgoutput')")
	d.stopAfter(staging.mustOpen(nil, append(options, "slot", "prepared")...), "insert id=1")

	d.do("INSERT INTO a VALUES (2)")
	d.stopAfter(admin.mustOpen(at, options...), "insert id=2") // it may create a publication for the comment
	staging.wantRefused("of another cluster", options...)
}
