package project_test

import (
	"context"
	"crypto/rand"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/testenv"
)

func TestTableOfPostgresNeedsNoSlot(t *testing.T) {
	testenv.QuickPart(t, "databases")
	server, err := url.Parse(testenv.Server(t, "postgres", "WEIR_POSTGRES"))
	noError(t, err)
	db, err := pgx.Connect(t.Context(), server.String())
	noError(t, err)
	defer db.Close(context.Background())
	name := "preview_" + strings.ToLower(rand.Text()[:10])
	_, err = db.Exec(t.Context(), "CREATE TABLE "+name+" AS SELECT generate_series(1, 100000) AS id; ALTER TABLE "+name+" ADD PRIMARY KEY (id)")
	noError(t, err)
	defer func() {
		_, err := db.Exec(context.Background(), "DROP TABLE "+name)
		noError(t, err)
	}()
	o := options()
	for key, value := range map[string]string{"host": server.Hostname(), "port": server.Port(), "user": server.User.Username(), "dbname": server.Path[1:]} {
		o.Settings["connections.postgres.default."+key] = value
	}
	for _, how := range []string{"slot: " + name, "growing: id"} {
		expect(t, o, 2, "flow: "+name+"\nsource: {postgres: {table: "+name+", "+how+"}}\nsteps: [{select: [id]}]\nsink: console", `
source 0 source: [{"id":1
  These are the first rows of a plain SELECT.
step 0 1 select: [{"id":1} {"id":2}]
sink 0 sink: `)
	}
	var left int
	noError(t, db.QueryRow(t.Context(), `SELECT (SELECT count(*) FROM pg_replication_slots WHERE slot_name = $1)
		+ (SELECT count(*) FROM pg_publication_tables WHERE tablename = $1)`, name).Scan(&left))
	if left > 0 {
		t.Errorf("the preview has left %d slots and publications", left)
	}
}
