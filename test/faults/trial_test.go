package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/examples/retail"
	"github.com/weirstream/weir/internal/testenv"
)

const trialPort = 18290 // and the seven behind it

// What make cluster starts does what it says to try, while rows flow. It is the one
// cluster of several processes here whose checkpoints, packs and tables are on S3.
func TestTrialCluster(t *testing.T) {
	testenv.Part(t, "releases")
	judge := testenv.Python(t)
	bin := binFolder(t)
	dir, weir := filepath.Join(scratch(t), "cluster"), filepath.Join(bin, "weir")
	t.Setenv("WEIR", weir)
	t.Setenv("WEIR_CLUSTER_DIR", dir)
	t.Setenv("WEIR_CLUSTER_PORT", fmt.Sprint(trialPort))
	t.Setenv("WEIR_CLUSTER_RECORDS", "2000")
	const script, job = "../../deploy/cluster.sh", "../../examples/retail/baskets"
	do := func(name string, args ...string) string {
		t.Helper()
		out, err := command("", name, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	t.Cleanup(func() { do(script, "stop") })
	said := do(script, "start")
	m := regexp.MustCompile(`(?s)export WEIR_JOB_MANAGER=(\S+).*table show '(s3://\S+)'`).FindStringSubmatch(said)
	if m == nil {
		t.Fatalf("it names no job managers, or no table on S3: %s", said)
	}
	t.Setenv("WEIR_JOB_MANAGER", m[1])
	table := m[2]

	brokers := fmt.Sprint("127.0.0.1:", trialPort)
	shop := openShop(&world{t: t, dir: dir, brokers: brokers}, 300)
	closed := watchBaskets(t, brokers)
	for _, step := range [][]string{
		{weir, "nodes"},
		{script, "kill", "jm-1"},
		{script, "kill", "tm-1"},
		{script, "add", "tm-1"},
		{script, "add", "jm-1"},
		{weir, "nodes", "drain", "tm-2"},
		{weir, "rescale", "baskets", "-p", "2"},
		{weir, "plan", job, "--against", "baskets"},
		{weir, "upgrade", "baskets", job},
	} {
		do(step[0], step[1:]...)
		closed.awaitPaid(t, closed.paid.Load()+1, strings.Join(step[1:], " "))
	}
	shop.stop()
	if err := <-shop.done; err != nil {
		t.Fatal(err)
	}
	want, checkouts := readCarts(t, brokers)
	closed.awaitPaid(t, checkouts, "the last checkout")
	do(script, "stop")
	do(script, "start") // resumes the job
	do(weir, "stop", "baskets", "--drain")

	if shown := do(weir, "table", "show", table, "--limit", "5"); !strings.Contains(shown, "household_id") {
		t.Errorf("table show says %q", shown)
	}
	if versions := do(weir, "history", "gold.baskets"); !strings.Contains(versions, " rows") {
		t.Errorf("the history of the table is %q", versions)
	}
	var got map[string]int64
	if err := json.Unmarshal([]byte(do(judge, "testdata/trial.py", table)), &got); err != nil {
		t.Fatal(err)
	}
	if len(want) == 0 || !maps.Equal(got, want) {
		t.Errorf("delta-rs finds %d baskets, the topic has %d, or their lines differ", len(got), len(want))
	}
	t.Logf("%d baskets", len(want))
}

// awaitPaid waits until so many checkouts are committed.
func (g *register) awaitPaid(t *testing.T, n int64, after string) {
	t.Helper()
	testenv.Eventually(t, fmt.Sprintf("%d checkouts after %s", n, after), func() bool { return g.paid.Load() >= n })
}

// readCarts counts the lines of each basket, and the checkouts, in the job's input.
func readCarts(t *testing.T, brokers string) (lines map[string]int64, checkouts int64) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.ConsumeTopics(retail.CartUpdates), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, retail.CartUpdates)
	if err != nil {
		t.Fatal(err)
	}
	left, lines := int64(0), map[string]int64{}
	ends.Each(func(o kadm.ListedOffset) { left += o.Offset })
	for left > 0 {
		fetched := cl.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			t.Fatal(err)
		}
		fetched.EachRecord(func(r *kgo.Record) {
			var u retail.CartUpdate
			if err := json.Unmarshal(r.Value, &u); err != nil {
				t.Fatal(err)
			}
			if left--; u.Type == retail.AddToCart {
				lines[fmt.Sprint(u.Household, "/", u.Basket)]++
			} else {
				checkouts++
			}
		})
	}
	return lines, checkouts
}
