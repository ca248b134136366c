package jobs

import (
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/test/rig"
)

func TestPartitionedFiles(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	const columns = "(id INT, city STRING, name STRING) PARTITIONED BY (city) "
	tables := inFlink + "CREATE TABLE c " + columns + files("csv", "csv") + "; CREATE TABLE p " + columns +
		files("parquet", "parquet", "'parquet.compression' = 'ZSTD'", "'roll_interval' = '1 h'", "'success_file' = '_SUCCESS'") + ";"
	b.run(tables + "INSERT INTO c VALUES (1, 'a/b', 'x'), (2, NULL, 'y'); INSERT INTO p VALUES (3, 'Oslo', 'z'), (4, 'Rome', 'z')")
	same(t, b.lines("csv/city=a%2Fb"), "1,x")
	same(t, b.lines("csv/city=__HIVE_DEFAULT_PARTITION__"), "2,y")
	_, err := os.Stat(b.dir + "/parquet/city=Rome/_SUCCESS")
	rig.Check(t, err)
	b.run(inFlink + "CREATE TABLE i (id INT, name STRING) " + files("parquet/city=Oslo", "parquet") + "; CREATE TABLE o " + files("out", "json") + " AS SELECT * FROM i")
	same(t, b.lines("out"), `{"id":3,"name":"z"}`)
	if err := b.try(tables + "INSERT INTO c SELECT * FROM p"); err == nil || !strings.Contains(err.Error(), "cannot read them") {
		t.Errorf("reading partitions: %v", err)
	}
}
