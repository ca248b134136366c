package faults

import (
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/test/rig"
)

// A network lies between the processes of a crew, and can be cut.
type network interface {
	// way returns an address that leads to a process which is to listen at another one.
	way(name string) (address, listen string)
	// group returns the group id that a process is to run with; 0: any.
	group(name string) uint32
	// is tells the name of a process.
	is(pid int, name string)
	// hold keeps what the processes of from say from those of to, or lets it pass.
	hold(hold bool, from, to []string)
}

// newNetwork returns the kernel's in a namespace that deploy/real/netns.sh made, and else a proxy.
func newNetwork(t *testing.T) network {
	t.Helper()
	outside := os.Getenv("WEIR_NETNS_OUTSIDE")
	if here, err := os.Readlink("/proc/self/ns/net"); err != nil || outside == "" || here == outside {
		return newWeb(t)
	}
	f := &filter{t: t, table: "weir_" + strings.NewReplacer("/", "_", "#", "_").Replace(t.Name()), groups: map[string]uint32{}, ports: map[string][]string{}, held: map[[2]string]bool{}}
	f.load()
	t.Cleanup(func() {
		f.count()
		if f.nft("delete table inet " + f.table); len(f.held) > 0 && f.dropped == 0 {
			t.Error("no partition dropped a packet")
		}
		t.Logf("nftables dropped %d packets", f.dropped)
	})
	return f
}

// A filter drops packets on loopback. A connection is marked with the group of the process that makes it, which
// its workers have too; the port tells whom it leads to. It belongs to the goroutine of its test.
type filter struct {
	t       *testing.T
	table   string
	groups  map[string]uint32
	ports   map[string][]string // of all lives of a process
	held    map[[2]string]bool  // from, to
	dropped int
}

func (f *filter) way(name string) (address, listen string) {
	f.t.Helper()
	address = rig.FreeAddress(f.t)
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		f.t.Fatal(err)
	}
	for other, ports := range f.ports {
		f.ports[other] = slices.DeleteFunc(ports, func(p string) bool { return p == port })
	}
	if f.ports[name] = append(f.ports[name], port); f.groups[name] == 0 {
		f.groups[name] = 61000 + uint32(len(f.groups))
	}
	f.load()
	return address, address
}

func (f *filter) group(name string) uint32 { return f.groups[name] }

func (*filter) is(int, string) {}

func (f *filter) hold(hold bool, from, to []string) {
	for _, a := range from {
		for _, b := range to {
			f.held[[2]string{a, b}] = hold
		}
	}
	f.load()
}

// load replaces all rules at once. Packets are dropped as they arrive, so that their sender is not told.
func (f *filter) load() {
	f.t.Helper()
	var marks, drops strings.Builder
	for _, group := range f.groups {
		fmt.Fprintf(&marks, "ct direction original meta skgid %d ct mark set %[1]d\n", group)
	}
	for _, link := range slices.SortedFunc(maps.Keys(f.held), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		if from, to := link[0], link[1]; f.held[link] {
			fmt.Fprintf(&drops, "ct direction original ct mark %d th dport { %s } counter name lost drop\n", f.group(from), strings.Join(f.ports[to], ", "))
			fmt.Fprintf(&drops, "ct direction reply ct mark %d th sport { %s } counter name lost drop\n", f.group(to), strings.Join(f.ports[from], ", "))
		}
	}
	f.nft(fmt.Sprintf(`table inet %[1]s {
counter lost {}
chain leaving { type filter hook output priority 0; }
chain arriving { type filter hook input priority 0; }
}
flush table inet %[1]s
table inet %[1]s {
chain leaving {
%[3]s}
chain arriving {
%[2]s}
}`, f.table, drops.String(), marks.String()))
}

func (f *filter) count() {
	f.t.Helper()
	_, counter, _ := strings.Cut(f.nft("list counter inet "+f.table+" lost"), "packets ")
	if _, err := fmt.Sscan(counter, &f.dropped); err != nil {
		f.t.Errorf("nft counts %q: %v", counter, err)
	}
}

func (f *filter) nft(script string) string {
	f.t.Helper()
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script + "\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		f.t.Fatalf("nft: %v: %s", err, out)
	}
	return string(out)
}
