package driver

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
)

// A node is a process of a cluster on loopback.
type node struct {
	redigo.Conn
	port, bus string
	kill      func()
}

func (n *node) must(t *testing.T, name string, args ...any) any {
	t.Helper()
	reply, err := n.Do(name, args...)
	if err != nil {
		t.Fatal(name, args, err)
	}
	return withStrings(reply)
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
	n.kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	t.Cleanup(n.kill)
	testenv.Within(t, testenv.Patience, "the server", func() (err error) {
		n.Conn, err = redigo.Dial("tcp", "127.0.0.1:"+n.port, redigo.DialPassword("hush"))
		return err
	})
	t.Cleanup(func() { n.Close() })
	return n
}

// Sources and sinks reach the keys of all nodes, and go on when a replica replaces the node that their URL names.
// They also follow a slot during and after its migration.
func TestCluster(t *testing.T) {
	testenv.QuickPart(t, "connectors")
	first, second, replica := startNode(t), startNode(t), startNode(t)
	first.must(t, "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
	second.must(t, "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
	for _, n := range []*node{second, replica} {
		n.must(t, "CLUSTER", "MEET", "127.0.0.1", first.port, first.bus)
	}
	testenv.Eventually(t, "the replica to follow", func() bool {
		_, err := replica.Do("CLUSTER", "REPLICATE", first.must(t, "CLUSTER", "MYID"))
		return err == nil
	})
	for _, n := range []*node{first, second, replica} {
		testenv.Eventually(t, "the cluster to form", func() bool {
			slots := n.must(t, "CLUSTER", "SLOTS").([]any) // each has two slot numbers, and then its nodes
			replicated := slices.ContainsFunc(slots, func(s any) bool { return len(s.([]any)) == 4 })
			first.must(t, "PUBLISH", "tick", "")
			return replicated && strings.Contains(n.must(t, "CLUSTER", "INFO").(string), "cluster_state:ok")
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
		a, b := owner.must(t, "KEYS", "*:price").([]any), second.must(t, "KEYS", "*:price").([]any)
		if len(a) == 0 || len(b) == 0 || len(a)+len(b) != 50*int(n) {
			t.Errorf("the nodes have %d and %d hashes, want %d in all", len(a), len(b), 50*n)
		}
	}
	round(1, first)
	testenv.Eventually(t, "the replica to catch up", func() bool {
		return replica.must(t, "DBSIZE") == first.must(t, "DBSIZE")
	})
	first.kill()
	replica.must(t, "CLUSTER", "FAILOVER", "TAKEOVER")
	round(2, replica)

	slot := second.must(t, "CLUSTER", "KEYSLOT", "a")
	from, to := second.must(t, "CLUSTER", "MYID"), replica.must(t, "CLUSTER", "MYID")
	replica.must(t, "CLUSTER", "SETSLOT", slot, "IMPORTING", from)
	second.must(t, "CLUSTER", "SETSLOT", slot, "MIGRATING", to)
	keys := second.must(t, "CLUSTER", "GETKEYSINSLOT", slot, 100).([]any)
	second.must(t, "MIGRATE", append([]any{"127.0.0.1", replica.port, "", 0, 60_000, "AUTH", "hush", "KEYS"}, keys...)...)
	round(3, replica) // second replies ASK
	replica.must(t, "CLUSTER", "SETSLOT", slot, "NODE", to)
	second.must(t, "CLUSTER", "SETSLOT", slot, "NODE", to)
	round(4, replica) // second replies MOVED
}

func TestAnnouncedAddresses(t *testing.T) {
	for _, tt := range []struct{ announced, origin, want string }{
		{"b.test:7001", "a.test:7000", "b.test:7001"},
		{":7001", "a.test:7000", "a.test:7001"},
		{"127.0.0.1:7001", "a.test:7000", "a.test:7001"},
		{"127.0.0.2:7001", "localhost:7000", "127.0.0.2:7001"},
		{"2001:db8::1:7001", "a.test:7000", "[2001:db8::1]:7001"},
		{"b.test:0", "a.test:7000", "b.test:7000"},
	} {
		if got := reachableAt(tt.announced, tt.origin); got != tt.want {
			t.Errorf("reachableAt(%q, %q) = %q, want %q", tt.announced, tt.origin, got, tt.want)
		}
	}
}
