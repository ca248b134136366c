package view_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

const readWithDeltaRS = `
import sys, duckdb, pyarrow
from deltalake import DeltaTable, QueryBuilder
rows = pyarrow.table(QueryBuilder().register("t", DeltaTable(sys.argv[1])).execute("SELECT * FROM t").read_all())
for k, v in duckdb.sql("SELECT k, v FROM rows ORDER BY k").fetchall():
    print(k, v)
`

// The view was compacted and swept, and has a Delta checkpoint and deletion vectors, all of them in files.
func TestDeltaRSReadsAMaintainedView(t *testing.T) {
	testenv.QuickPart(t, "tables")
	l, dir := newLake(t), t.TempDir()
	l.store = deltalake.NewFolderStore(dir)
	u := l.load(byKey, 3000)
	u.lagging = true
	for range 40 {
		u.wait(5 * time.Minute)
		u.change(25)
	}
	kinds := map[string]bool{}
	for a := range u.newest().AllFiles() {
		if a.DeletionVector != nil {
			kinds[a.DeletionVector.StorageType] = true
		}
	}
	var want, stderr strings.Builder
	for _, r := range u.rows {
		fmt.Fprintln(&want, r.K, r.V)
	}
	cmd := exec.CommandContext(t.Context(), testenv.Python(t), "-c", readWithDeltaRS, dir)
	cmd.Stderr = &stderr
	if got, err := cmd.Output(); string(got) != want.String() || len(kinds) != 1 || !kinds["u"] {
		t.Errorf("with the vectors %v, delta-rs read %.200s\n%v\n%s", kinds, got, err, stderr.String())
	}
}
