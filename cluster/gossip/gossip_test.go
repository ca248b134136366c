package gossip

import (
	"bytes"
	"compress/lzw"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/disk"
	"github.com/weirstream/weir/internal/testenv"
)

// start starts a member that knows one other, "" being none.
func start(t *testing.T, keys *cluster.Keys, jobManager bool, load float64, seed string) (*Gossip, string) {
	t.Helper()
	port, err := cluster.OpenPort(cluster.PortOptions{Flag: "x", Listen: "127.0.0.1:0", Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	g, err := Start(Options{Port: port, Keys: keys, JobManager: jobManager, Seeds: func() []string { return slices.DeleteFunc([]string{seed}, func(s string) bool { return s == "" }) }, Load: func() float64 { return load }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	return g, port.Address()
}

func secretKeys(t *testing.T) *cluster.Keys {
	t.Helper()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("the secret of this cluster"), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := cluster.LoadKeys(cluster.KeyFiles{Secret: secret})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// Who knows any one member finds the job managers that are there now, also when all of those
// that it began with are gone; and hears how busy others are.
func TestAnyMemberIsEnough(t *testing.T) {
	t.Parallel()
	keys := secretKeys(t)
	first, firstAt := start(t, keys, true, 0, "")
	worker, workerAt := start(t, keys, false, 0.5, firstAt)
	testenv.Eventually(t, "the first job manager is known", func() bool { return slices.Equal(worker.JobManagers(), []string{firstAt}) })
	second, secondAt := start(t, keys, true, 0, firstAt)
	testenv.Eventually(t, "the second is known", func() bool { return len(worker.JobManagers()) == 2 })
	if err := first.Close(); err != nil {
		t.Error(err)
	}
	testenv.Eventually(t, "the first has left", func() bool { return slices.Equal(worker.JobManagers(), []string{secondAt}) })
	late, _ := start(t, keys, false, 0, workerAt)
	testenv.Eventually(t, "a late one finds it through the worker", func() bool { return slices.Equal(late.JobManagers(), []string{secondAt}) })
	testenv.Eventually(t, "the load is known", func() bool { return second.Loads()[workerAt] == 0.5 })
	for _, g := range []*Gossip{late, worker, second} {
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
}

// overhear carries the first connection of l to address, and returns what went each way.
func overhear(t *testing.T, l net.Listener, address string) (asked, answered []byte) {
	t.Helper()
	caller, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()
	l.Close()
	called, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	back := make(chan []byte)
	go func() {
		b, _ := io.ReadAll(io.TeeReader(called, caller)) // however it ends
		back <- b
	}()
	asked, _ = io.ReadAll(io.TeeReader(caller, called)) // likewise
	called.Close()
	return asked, <-back
}

// readable reports whether text is in b, as it is or compressed as by memberlist from any byte on.
func readable(b []byte, text string) bool {
	for i := range b {
		plain, _ := io.ReadAll(lzw.NewReader(bytes.NewReader(b[i:]), lzw.LSB, 8)) // as far as it makes sense
		if bytes.Contains(plain, []byte(text)) {
			return true
		}
	}
	return bytes.Contains(b, []byte(text))
}

// What members say of themselves can be read on the wire only if the cluster has no secret.
func TestSecretHidesMembers(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]*cluster.Keys{"with a secret": secretKeys(t), "without": nil} {
		t.Run(name, func(t *testing.T) {
			tap, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			first, firstAt := start(t, keys, true, 0.125, "")
			defer first.Close()
			second, secondAt := start(t, keys, false, 0.375, tap.Addr().String())
			defer second.Close()
			asked, answered := overhear(t, tap, firstAt)
			testenv.Eventually(t, "each knows the other's load", func() bool { return first.Loads()[secondAt] == 0.375 && second.Loads()[firstAt] == 0.125 })
			for text, wire := range map[string][]byte{`"load":0.375`: asked, `"load":0.125`: answered} {
				if got, want := readable(wire, text), keys == nil; got != want {
					t.Errorf("%s is readable in %d bytes: %v, want %v", text, len(wire), got, want)
				}
			}
		})
	}
}

// Long paths do not make the metadata too large, and the node is still known to be sick.
func TestMetadataFits(t *testing.T) {
	long := strings.Repeat("<ä>/", 200)
	report := disk.Report{Sick: long + ": no space left", Disks: []disk.Space{{Folder: long}, {Folder: "/tmp"}}}
	b := memberMeta{JobManager: true, Report: report}.encode(memberlist.MetaMaxSize)
	var got memberMeta
	err := json.Unmarshal(b, &got)
	if err != nil || len(b) > memberlist.MetaMaxSize || !got.JobManager ||
		!strings.HasSuffix(got.Sick, ": no space left") {
		t.Errorf("%d bytes: %s: %v", len(b), b, err)
	}
}
