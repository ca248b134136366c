package jobs

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/examples/medallion/bronze"
	"github.com/weirstream/weir/examples/medallion/gold"
	"github.com/weirstream/weir/examples/medallion/silver"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// The counts of examples/medallion add up, although the cluster restarts before a second file comes, which repeats an
// order and has a new one.
func TestCountsAddUp(t *testing.T) {
	t.Parallel()
	example := filepath.Join(testenv.Root(t), "examples", "medallion")
	c := cluster.Start(t, node.Options{CheckpointInterval: 50 * time.Millisecond, Jobs: map[string]node.Build{
		"bronze": bronze.Build, "more": bronze.Build, "silver": silver.Build, "gold": gold.Build,
	}})
	count := func(table string) int {
		if s := c.Table(table); s != nil {
			return len(cluster.Rows(t, s))
		}
		return 0
	}
	run := func(job string, params map[string]string, table string, rows int) {
		c.Submit(node.RunRequest{Pack: job, Params: params, Parallelism: 2})
		c.Eventually("the rows of "+table, func() bool { return count(table) >= rows })
	}
	run("bronze", map[string]string{"in": example + "/orders.txt"}, "bronze/orders", 9)
	run("silver", nil, "silver/orders", 4)
	run("gold", nil, "gold/shops", 2)
	c.Restart()
	run("more", map[string]string{"in": example + "/testdata/more.txt"}, "gold/shops", 3)
	c.Eventually("the rows in quarantine", func() bool { return count("quarantine/orders") >= 6 })
	counts := fmt.Sprint(count("bronze/orders"), count("silver/orders"), count("quarantine/orders"))
	if want := "11 5 6"; counts != want {
		t.Errorf("bronze, silver and quarantine have %s rows, want %s", counts, want)
	}
	var shops []string
	for r, err := range c.Table("gold/shops").Rows(t.Context(), deltalake.ScanOptions{}) {
		rig.Check(t, err)
		shops = append(shops, fmt.Sprint(r["shop"], " ", r["orders"], " ", r["amount"]))
	}
	same(t, shops, "berlin 2 12.75", "paris 2 8.50", "rome 1 4.00")
}
