package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/testenv"
)

// A connection reaches the node that Raft wants or none, whoever has its address in the log now.
func TestPeersDialByNode(t *testing.T) {
	accept := func(p *peers) {
		for c, err := p.Accept(); err == nil; c, err = p.Accept() {
			c.Close()
		}
	}
	open := func(node string) *peers {
		port, err := OpenPort(PortOptions{Listen: "127.0.0.1:0"})
		must(t, err)
		t.Cleanup(func() { must(t, port.Close()) })
		p := newPeers(port, Identity{Node: node, Cluster: "c"}, false)
		go accept(p)
		return p
	}
	a, b, c := open("a"), open("b"), open("c")
	dial := func(node string, recorded *peers) error {
		conn, err := a.Dial(dialTarget(raft.ServerID(node), raft.ServerAddress(recorded.port.Address())), time.Minute)
		if err == nil {
			conn.Close()
		}
		return err
	}
	must(t, dial("b", b))
	for _, wrong := range []*peers{a, c} {
		if err := dial("b", wrong); err == nil || !strings.Contains(err.Error(), "where b used to be") {
			t.Errorf("another node answers for b: %v", err)
		}
	}
	a.discovered["b"] = b.port.Address()
	must(t, dial("b", c))
	a.discovered["b"] = c.port.Address() // a stale hint
	must(t, dial("b", b))
	a.isolated.Store(true)
	if err := dial("b", b); !errors.Is(err, errIsolated) {
		t.Errorf("an isolated node dials: %v", err)
	}
}

// With one of three voters gone, only that one can be removed.
func TestRemoveKeepsTheMajority(t *testing.T) {
	all := openThree(t, func(s logStore) logStore { return s })
	leader, living, dead := all[0], all[1], all[2]
	defer leader.close(t)
	defer living.close(t)
	if err := leader.Admit(dead.Self().Node, living.port.Address()); err == nil || !strings.Contains(err.Error(), "is the address of job manager") {
		t.Errorf("one takes the address at which another answers: %v", err)
	}
	dead.close(t)
	remove := func(node string) (err error) { // on a busy machine the other one may be elected
		testenv.Eventually(t, "a leader decides", func() bool {
			return slices.ContainsFunc(all[:2], func(v voter) bool {
				err = v.Remove(node)
				late, _ := errors.AsType[*MajorityError](err)
				return !errors.Is(err, ErrNotLeader) && (late == nil || node != dead.Self().Node)
			})
		})
		return err
	}
	no, ok := errors.AsType[*MajorityError](remove(living.Self().Node))
	if !ok || !slices.Contains(no.Silent, dead.Self().Node+" at "+dead.port.Address()) {
		t.Fatalf("removing a living one: %v", no)
	}
	must(t, remove(dead.Self().Node))
}
