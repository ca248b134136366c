package jobs

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A scan, a lookup and change data capture read MySQL's types alike, except that the last has a server time zone.
func TestFlinkTablesOnMySQL(t *testing.T) {
	testenv.Part(t, "databases")
	for address := range strings.SplitSeq(testenv.Server(t, "mysql", "WEIR_MYSQL"), ",") {
		t.Run(address, func(t *testing.T) { testFlinkTablesOnMySQL(t, address) })
	}
}

func testFlinkTablesOnMySQL(t *testing.T, address string) {
	db, err := client.Connect(address, "root", "", "")
	rig.Check(t, err)
	exec := func(statements string) {
		for statement := range strings.SplitSeq(statements, ";") {
			_, err := db.Execute(statement)
			rig.Check(t, err)
		}
	}
	database := "sql_" + strings.ToLower(rand.Text()[:10])
	exec("CREATE DATABASE " + database + "; USE " + database + `; SET time_zone = '+00:00';
		CREATE TABLE a (id int PRIMARY KEY, ok boolean, b bit(1), f float, dt datetime, ts timestamp NULL);
		CREATE TABLE o (way varchar(9), id int, ok boolean, note text, PRIMARY KEY (way, id));
		INSERT INTO a VALUES (1, 2, 0, 0.5, '2026-01-02 03:00', '2026-01-02 03:00'), (2, 0, 1, NULL, NULL, NULL)`)
	t.Cleanup(func() {
		exec("DROP DATABASE " + database)
		rig.Check(t, db.Close())
	})
	await := func(way, want string) {
		t.Helper()
		testenv.Within(t, testenv.Patience, way+" with "+want, func() error {
			r, err := db.Execute("SELECT group_concat(id, ' ', ok, ' ', note ORDER BY id) FROM o WHERE way = ?", way)
			rig.Check(t, err)
			if got, err := r.GetString(0, 0); got != want {
				return fmt.Errorf("got %q, %v", got, err)
			}
			return nil
		})
	}
	const (
		columns = "(id INT PRIMARY KEY, ok BOOLEAN, b BOOLEAN, f FLOAT, dt TIMESTAMP(0), ts TIMESTAMP(0)"
		values  = "id, ok, CONCAT_WS(' ', IF(b, 'y', 'n'), CAST(f AS STRING), " +
			"DATE_FORMAT(dt, 'HH'), DATE_FORMAT(ts, 'HH')"
	)
	jdbc := "WITH ('connector' = 'jdbc', 'url' = 'jdbc:mysql://" + address + "/" + database + "?user=root', "
	b := newBench(t)
	b.write("in.csv", "1", "2", "3")
	request, err := b.request(inFlink+tableWith(columns+", row_kind STRING METADATA, op_ts TIMESTAMP_LTZ(3) METADATA)",
		"connector=mysql-cdc username=root table-name=a server-time-zone=Asia/Tokyo database-name="+database+
			" hostname="+strings.Replace(address, ":", " port=", 1))+`
		CREATE TABLE a `+columns+`) `+jdbc+`'table-name' = 'a');
		CREATE TABLE o (way STRING, id INT, ok BOOLEAN, note STRING, PRIMARY KEY (way, id)) `+jdbc+`'table-name' = 'o');
		CREATE TABLE i (n INT, p AS PROCTIME()) `+files("in.csv", "csv")+`;
		INSERT INTO o SELECT 'scan', `+values+`) FROM a;
		INSERT INTO o SELECT 'lookup', `+values+`) FROM i JOIN a FOR SYSTEM_TIME AS OF p ON n = id;
		INSERT INTO o SELECT 'cdc', `+values+`, row_kind, IF(YEAR(op_ts) > 1970, 'log', 'copy')) FROM x`, false)
	rig.Check(t, err)
	b.cluster.Submit(request)
	await("scan", "1 1 n 0.5 03 03,2 0 y")
	await("lookup", "1 1 n 0.5 03 03,2 0 y")
	await("cdc", "1 1 n 0.5 03 12 +I copy,2 0 y +I copy")
	exec("UPDATE a SET ok = 0, b = 1 WHERE id = 1; DELETE FROM a WHERE id = 2")
	await("cdc", "1 0 y 0.5 03 12 +U log")
}
