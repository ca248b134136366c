package driver

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
)

// A node is a process of a cluster on loopback.
type node struct {
	*goredis.Client
	port, bus string
	kill      func()
}

func (n *node) must(t *testing.T, args ...any) {
	t.Helper()
	if err := n.Do(t.Context(), args...).Err(); err != nil {
		t.Fatal(args, err)
	}
}

func startNode(t *testing.T) *node {
	t.Helper()
	installed, _ := filepath.Glob("../../../.real/redis-server-*/bin/redis-server")
	program, err := exec.LookPath(append(installed, "redis-server")[0])
	if err != nil {
		testenv.Missing(t, "there is no redis-server: run deploy/real/redis.sh install")
	}
	n := &node{port: rig.FreePort(t), bus: rig.FreePort(t)}
	cmd := exec.Command(program, "--bind", "127.0.0.1", "--port", n.port, "--dir", t.TempDir(), "--save", "", "--requirepass", "hush", "--masterauth", "hush",
		"--cluster-enabled", "yes", "--cluster-port", n.bus, "--repl-diskless-sync-delay", "0")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	silence()
	n.Client = goredis.NewClient(&goredis.Options{Addr: "127.0.0.1:" + n.port, Password: "hush", PoolSize: 1000})
	n.kill = func() { _, _, _ = n.Close(), cmd.Process.Kill(), cmd.Wait() }
	t.Cleanup(n.kill)
	testenv.Eventually(t, "the server", func() bool { return n.Ping(t.Context()).Err() == nil })
	return n
}

// Sources and sinks reach the keys of all nodes, and go on when a replica replaces the node that their URL names.
func TestCluster(t *testing.T) {
	testenv.Part(t, "servers")
	ctx := t.Context()
	first, second, replica := startNode(t), startNode(t), startNode(t)
	first.must(t, "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
	second.must(t, "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
	for _, n := range []*node{second, replica} {
		n.must(t, "CLUSTER", "MEET", "127.0.0.1", first.port, first.bus)
	}
	testenv.Eventually(t, "the replica to follow", func() bool { return replica.ClusterReplicate(ctx, first.ClusterMyID(ctx).Val()).Err() == nil })
	for _, n := range []*node{first, second, replica} {
		testenv.Eventually(t, "the cluster to form", func() bool {
			//lint:ignore SA1019 the client uses the same command
			slots := n.ClusterSlots(ctx).Val()
			replicated := slices.ContainsFunc(slots, func(s goredis.ClusterSlot) bool { return len(s.Nodes) == 2 })
			first.Publish(ctx, "tick", "")
			return replicated && strings.Contains(n.ClusterInfo(ctx).Val(), "cluster_state:ok")
		})
	}
	url := "redis://:hush@127.0.0.1:" + first.port
	hashes := batchtest.Open[price](t, Sink{}, redis.To(url, redis.Hash("{sku}:price"), redis.Expire("1h")), t.TempDir())
	var steps []func(n int64)
	for _, name := range []string{"b", "a"} { // of the first node and of the second
		sink := batchtest.Open[price](t, Sink{}, redis.To(url, redis.InStream(name)), t.TempDir())
		d := &batchtest.Desk{T: t}
		r, err := d.Open(Source{}, redis.Stream(url, name, stream.Raw(), redis.Field("cents")), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		steps = append(steps, func(n int64) {
			if err := sink.Commit(sink.Prepare(price{Cents: n})); err != nil {
				t.Fatal(err)
			}
			if rows, _ := d.Take(r, 1); rows[0] != fmt.Sprint(n) {
				t.Errorf("stream %s has %s, want %d", name, rows[0], n)
			}
			if said := r.(spi.Awaiting).Awaits(); strings.Contains(said, "lost") {
				t.Error(said)
			}
		})
	}
	round := func(n int64, owner *node) {
		var rows []price
		for i := range 50 {
			rows = append(rows, price{SKU: fmt.Sprint(n, "-", i)})
		}
		if err := hashes.Commit(hashes.Prepare(rows...)); err != nil {
			t.Fatal(err)
		}
		for _, step := range steps {
			step(n)
		}
		if a, b := owner.Keys(ctx, "*:price").Val(), second.Keys(ctx, "*:price").Val(); len(a) == 0 || len(b) == 0 || len(a)+len(b) != 50*int(n) {
			t.Errorf("the nodes have %d and %d hashes, want %d in all", len(a), len(b), 50*n)
		}
	}
	round(1, first)
	testenv.Eventually(t, "the replica to catch up", func() bool { return replica.DBSize(ctx).Val() == first.DBSize(ctx).Val() })
	first.kill()
	replica.must(t, "CLUSTER", "FAILOVER", "TAKEOVER")
	round(2, replica)
}
