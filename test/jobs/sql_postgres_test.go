package jobs

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// newDatabase returns an empty database in PostgreSQL.
func newDatabase(t *testing.T) (*pgx.Conn, *url.URL) {
	server, err := url.Parse(testenv.Server(t, "postgres", "WEIR_POSTGRES"))
	rig.Check(t, err)
	connect := func() *pgx.Conn {
		conn, err := pgx.Connect(t.Context(), server.String())
		rig.Check(t, err)
		t.Cleanup(func() { rig.Check(t, conn.Close(context.Background())) })
		return conn
	}
	exec := func(conn *pgx.Conn, statement string) {
		_, err := conn.Exec(context.Background(), statement)
		rig.Check(t, err)
	}
	admin, database := connect(), "sql_"+strings.ToLower(rand.Text()[:10])
	exec(admin, "CREATE DATABASE "+database)
	t.Cleanup(func() {
		exec(admin, "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = '"+database+"'")
		exec(admin, "DROP DATABASE "+database)
	})
	server.Path = "/" + database
	return connect(), server
}

// The deletes and updates of a table without REPLICA IDENTITY FULL have only its key.
func TestTotalsOfChangingTable(t *testing.T) {
	testenv.QuickPart(t, "databases")
	db, server := newDatabase(t)
	database := server.Path[1:]
	exec := func(conn *pgx.Conn, statement string) { must(conn.Exec(t.Context(), statement))(t) }
	exec(db, `CREATE TABLE orders (id int PRIMARY KEY, city text, n int); CREATE TABLE totals (city text PRIMARY KEY, total bigint);
		INSERT INTO orders VALUES (1, 'a', 1), (2, 'a', 2), (3, 'b', 4)`)
	const prefix = "connections.postgres.default."
	b := newBenchWith(t, map[string]string{
		prefix + "host": server.Hostname(), prefix + "port": server.Port(), prefix + "user": server.User.Username(), prefix + "dbname": database,
	})
	request, err := b.request(`
		CREATE TABLE orders (id INT PRIMARY KEY NOT ENFORCED, city STRING, n INT) WITH ('connector' = 'postgres', 'table' = 'orders', 'slot' = '`+database+`');
		CREATE TABLE totals (city STRING PRIMARY KEY NOT ENFORCED, total BIGINT) WITH ('connector' = 'postgres', 'table' = 'totals');
		INSERT INTO totals SELECT city, sum(n) FROM orders GROUP BY city;

		CREATE TABLE changes (id INT, n INT, operation STRING METADATA, commit_time TIMESTAMP METADATA,
			log_position STRING METADATA) WITH ('connector' = 'postgres', 'table' = 'orders', 'slot' = '`+database+`_2');
		CREATE STREAMING TABLE versions FLOW AUTO CDC FROM changes KEYS (id) APPLY AS DELETE WHEN operation = 'delete'
			SEQUENCE BY named_struct('ts', commit_time, 'place', log_position) COLUMNS id, n STORED AS SCD TYPE 2;
		INSERT INTO totals SELECT IF(__END_AT IS NULL, 'open', 'past'), sum(n) FROM versions
			GROUP BY IF(__END_AT IS NULL, 'open', 'past')`, false)
	rig.Check(t, err)
	b.cluster.Submit(request)
	await := func(table string, want ...string) {
		t.Helper()
		testenv.Within(t, testenv.Patience, fmt.Sprint("the totals ", want), func() error {
			rows, err := db.Query(t.Context(), "SELECT city || total FROM "+table+" ORDER BY 1")
			rig.Check(t, err)
			got, err := pgx.CollectRows(rows, pgx.RowTo[string])
			rig.Check(t, err)
			if !slices.Equal(got, want) {
				return fmt.Errorf("got %v", got)
			}
			return nil
		})
	}
	await("totals", "a3", "b4", "open7")
	exec(db, "DELETE FROM orders WHERE id = 3; UPDATE orders SET id = 7, city = 'c' WHERE id = 1; UPDATE orders SET n = 8 WHERE id = 2")
	await("totals", "a8", "c1", "open9", "past7")
	exec(db, "DELETE FROM orders WHERE id = 2; INSERT INTO orders VALUES (2, 'a', 16)") // in one transaction
	await("totals", "a16", "c1", "open17", "past15")

	// The same through Flink's connectors, with a lookup that finds no row, one row or several.
	exec(db, `CREATE TABLE sums (LIKE totals INCLUDING ALL); CREATE TABLE copied (LIKE totals);
		CREATE TABLE found (LIKE totals); CREATE TABLE rates (city text, n int);
		INSERT INTO rates VALUES ('a', 1), ('a', 2), ('a', 3), ('b', 4)`)
	jdbc := func(table string) string {
		return fmt.Sprintf("WITH ('connector' = 'jdbc', 'url' = 'jdbc:postgresql://%s/%s?user=%s', 'table-name' = '%s');",
			server.Host, database, server.User.Username(), table)
	}
	b.write("in/1.json", `{"city":"a","n":1}`, `{"city":"b","n":0}`, `{"city":"z","n":0}`, `{"n":0}`)
	request, err = b.request(inFlink+tableWith("(id INT PRIMARY KEY NOT ENFORCED, city STRING, n INT)", fmt.Sprintf(
		"connector=postgres-cdc hostname=%s port=%s username=%s database-name=%s schema-name=public table-name=orders "+
			"slot.name=%[4]s_flink", server.Hostname(), server.Port(), server.User.Username(), database))+`
		CREATE TABLE sums (City STRING PRIMARY KEY NOT ENFORCED, Total BIGINT) `+jdbc("sums")+`
		CREATE TABLE rates (City STRING, n BIGINT) `+jdbc("rates")+`
		CREATE TABLE copied (city STRING, total BIGINT) `+jdbc("copied")+`
		CREATE TABLE found (city STRING, total BIGINT) `+jdbc("found")+`
		CREATE TABLE i (city STRING, n INT, p AS PROCTIME()) `+files("in", "json", "'source.monitor-interval' = '50'")+`;
		INSERT INTO sums SELECT city, sum(n) FROM x GROUP BY city;
		INSERT INTO copied SELECT * FROM rates;
		INSERT INTO found SELECT coalesce(i.city, 'none'), coalesce(r.n, 0)
		FROM i LEFT JOIN rates FOR SYSTEM_TIME AS OF i.p AS r ON i.city = r.City AND r.n > i.n`, false)
	rig.Check(t, err)
	b.cluster.Submit(request)
	await("sums", "a16", "c1")
	await("copied", "a1", "a2", "a3", "b4")
	await("found", "a2", "a3", "b4", "none0", "z0")
	exec(db, "DELETE FROM orders WHERE id = 7; INSERT INTO rates VALUES ('z', 5)")
	b.write("in/2.json", `{"city":"z","n":0}`)
	await("sums", "a16")
	await("found", "a2", "a3", "b4", "none0", "z0", "z5")
}
