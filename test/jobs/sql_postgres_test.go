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

// The deletes and updates of a table without REPLICA IDENTITY FULL have only its key.
func TestTotalsOfChangingTable(t *testing.T) {
	testenv.Part(t, "postgres")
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
	db := connect()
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
	await := func(want ...string) {
		t.Helper()
		testenv.Within(t, testenv.Patience, fmt.Sprint("the totals ", want), func() error {
			rows, err := db.Query(t.Context(), "SELECT city || total FROM totals ORDER BY 1")
			rig.Check(t, err)
			got, err := pgx.CollectRows(rows, pgx.RowTo[string])
			rig.Check(t, err)
			if !slices.Equal(got, want) {
				return fmt.Errorf("got %v", got)
			}
			return nil
		})
	}
	await("a3", "b4", "open7")
	exec(db, "DELETE FROM orders WHERE id = 3; UPDATE orders SET id = 7, city = 'c' WHERE id = 1; UPDATE orders SET n = 8 WHERE id = 2")
	await("a8", "c1", "open9", "past7")
	exec(db, "DELETE FROM orders WHERE id = 2; INSERT INTO orders VALUES (2, 'a', 16)") // in one transaction
	await("a16", "c1", "open17", "past15")
}
