package medallion_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/examples/medallion/bronze"
	"github.com/weirstream/weir/examples/medallion/gold"
	"github.com/weirstream/weir/examples/medallion/silver"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/local"
)

// rowsOf returns the rows that a table has now: none before it is there.
func rowsOf(ctx context.Context, dir, table string) (rows []deltalake.Row) {
	t, err := deltalake.Open(ctx, deltalake.NewFolderStore(filepath.Join(dir, "lake", table)), deltalake.TableOptions{})
	if err != nil {
		return nil
	}
	for row, err := range t.Latest().Rows(ctx, deltalake.ScanOptions{}) {
		if err == nil {
			rows = append(rows, row)
		}
	}
	return rows
}

// The counts add up, although the cluster goes away before a second file comes, which repeats an order
// and has a new one.
func TestCountsAddUp(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	dir := t.TempDir()
	var c *local.Cluster
	start := func() {
		var err error
		if c, err = local.Start(ctx, local.Options{Dir: dir, Jobs: map[string]local.Build{"bronze": bronze.Build, "more": bronze.Build, "silver": silver.Build, "gold": gold.Build}}); err != nil {
			t.Fatal(err)
		}
	}
	until := func(table string, rows int) {
		for len(rowsOf(ctx, dir, table)) < rows {
			if err := clock.Sleep(ctx, clock.Wall(), 10*time.Millisecond); err != nil {
				t.Fatalf("%s has fewer than %d rows: %+v", table, rows, c.Jobs.Jobs())
			}
		}
	}
	run := func(job string, params map[string]string, table string, rows int) {
		every := fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}
		if _, err := c.Run(ctx, local.RunRequest{Pack: job, Params: params, Parallelism: 2, Options: every}); err != nil {
			t.Fatal(err)
		}
		until(table, rows)
	}
	start()
	run("bronze", map[string]string{"in": "orders.txt"}, "bronze/orders", 9)
	run("silver", nil, "silver/orders", 4)
	run("gold", nil, "gold/shops", 2)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	start()
	defer c.Close()
	run("more", map[string]string{"in": "testdata/more.txt"}, "gold/shops", 3)
	until("quarantine/orders", 6)
	counts := fmt.Sprint(len(rowsOf(ctx, dir, "bronze/orders")), len(rowsOf(ctx, dir, "silver/orders")), len(rowsOf(ctx, dir, "quarantine/orders")))
	if want := "11 5 6"; counts != want {
		t.Errorf("bronze, silver and quarantine have %s rows, want %s", counts, want)
	}
	sample.Want(t, rowsOf(ctx, dir, "gold/shops"), func(r deltalake.Row) string { return fmt.Sprint(r["shop"], " ", r["orders"], " ", r["amount"]) },
		"berlin 2 12.75", "paris 2 8.50", "rome 1 4.00")
}
