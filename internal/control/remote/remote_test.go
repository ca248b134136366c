package remote_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
)

// sink is a control.Link that can be read.
type sink chan control.Message

func (s sink) Send(m control.Message) { s <- m }

// office is a job manager's side whose changes can be read.
type office struct {
	*remote.Members
	l       net.Listener
	up      sink
	changes chan []remote.Member
	refused chan string
}

// open starts a job manager's side on TCP. Its lease does not end during a test.
func open(t *testing.T, term dataflow.Term) office {
	t.Helper()
	o := newOffice(t, term, time.Hour)
	o.l = listen(t)
	accept(o.l, o.Take)
	return o
}

func newOffice(t *testing.T, term dataflow.Term, lease time.Duration) office {
	o := office{up: make(sink, 16), changes: make(chan []remote.Member, 16), refused: make(chan string, 64)}
	o.Members = remote.NewMembers(remote.MembersOptions{Term: term, Lease: lease, Up: o.up, Config: []byte(`{"a":1}`), Changed: func(m []remote.Member) { o.changes <- m },
		Ended:   func(context.Context, remote.Member) bool { return true },
		Refused: func(name, reason string) { o.refused <- name + ": " + reason }})
	t.Cleanup(o.Close)
	return o
}

func accept(l net.Listener, take func(net.Conn)) {
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			take(c)
		}
	}()
}

// listen returns a free port of the loopback interface, until the test ends.
func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func (o office) close() {
	o.l.Close()
	o.Close()
}

func (o office) address() string { return o.l.Addr().String() }

// take returns what comes next, and fails at its caller's line where nothing does.
func take[T any](t *testing.T, from chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(time.Minute):
		t.Fatal("nothing came")
	}
	return v
}

func (o office) next(t *testing.T, names string) []remote.Member {
	t.Helper()
	all := take(t, o.changes)
	var got []string
	for _, m := range all {
		got = append(got, m.Name)
	}
	if strings.Join(got, " ") != names {
		t.Fatalf("%q are there, want %q", got, names)
	}
	return all
}

type worker struct {
	*remote.Membership
	down  sink
	began chan string // nodes
	lost  chan struct{}
	leave context.CancelFunc
	ended chan error
}

// runs is what a worker has running.
type runs struct {
	sink
	node string
	lost chan struct{}
}

func (r runs) Running() []control.Message {
	return []control.Message{control.Running{To: control.To{Job: "j", Node: r.node}}}
}

func (runs) Renew(time.Duration) {}

func (r runs) End() { r.lost <- struct{}{} }

// pipes is a network for synctest. It has the server of each address.
type pipes map[string]func(net.Conn)

func (p pipes) connect(address string) net.Conn {
	here, there := net.Pipe()
	go p[address](there)
	return here
}

func (p pipes) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	return p.connect(address), nil
}

type dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

func join(t *testing.T, m remote.Member, addresses ...string) worker {
	return joinOver(t, new(net.Dialer), m, addresses...)
}

func joinOver(t *testing.T, d dialer, m remote.Member, addresses ...string) worker {
	w := worker{down: make(sink, 16), began: make(chan string, 16), lost: make(chan struct{}, 16), ended: make(chan error, 1)}
	dial := func(ctx context.Context, address string) (net.Conn, error) { return d.DialContext(ctx, "tcp", address) }
	w.Membership = remote.NewMembership(remote.JoinOptions{JobManagers: addresses, Dial: dial, Member: m, Begin: func(node string, config []byte, _ string) (remote.Worker, error) {
		if string(config) != `{"a":1}` && config != nil {
			return nil, errors.New("what a config")
		}
		w.began <- node
		return runs{w.down, node, w.lost}, nil
	}})
	ctx, cancel := context.WithCancel(t.Context())
	w.leave = cancel
	go func() { w.ended <- w.Run(ctx) }()
	return w
}

func named(name string) remote.Member {
	return remote.Member{Name: name, Slots: 2, Rows: "rows of " + name, Speaks: control.Speaks()}
}

// Messages go to the node that they are for, with the addresses of all; what it says
// comes up, first what it runs; who leaves is gone.
func TestMessagesFindTheirNode(t *testing.T) {
	o := open(t, 3)
	a := join(t, named("a"), o.address())
	o.next(t, "a")
	b := join(t, named("b"), o.address())
	all := o.next(t, "a b")
	take(t, o.up)
	take(t, o.up)
	to := control.To{Job: "j", Attempt: 1, Node: all[1].Node}
	o.Send(control.Deploy{To: to, Peers: []control.Peer{{Node: all[0].Node}, {Node: all[1].Node}, {Node: "gone"}}})
	o.Send(control.Start{To: control.To{Node: "gone"}})
	d := take(t, b.down).(control.Deploy)
	if got := []string{d.Peers[0].Address, d.Peers[1].Address, d.Peers[2].Address}; !reflect.DeepEqual(got, []string{"rows of a", "rows of b", ""}) || d.To != to {
		t.Errorf("b got %+v", d)
	}
	want := control.Failed{To: to, Subtask: dataflow.SubtaskID{Chain: "x"}, Reason: strings.Repeat("long ", 40_000)}
	b.Send(want)
	if got := take(t, o.up); !reflect.DeepEqual(got, want) {
		t.Errorf("up came %T with %d bytes", got, len(got.(control.Failed).Reason))
	}
	a.leave()
	o.next(t, "b")
	if len(a.down) > 0 {
		t.Errorf("a got %v", <-a.down)
	}
}

// Who is listed was told of before: a job finds the slots that a user sees.
func TestWhoIsListedIsKnown(t *testing.T) {
	o := open(t, 1)
	here, there := net.Pipe()
	defer there.Close()
	o.Take(here)
	if _, err := io.WriteString(there, `{"weir_control":1,"name":"slow","slots":1,"rows":"x","build":"b1","speaks":{"least":1,"most":99}}`+"\n"); err != nil { // it does not read the answer
		t.Fatal(err)
	}
	for len(o.List()) == 0 {
		runtime.Gosched()
	}
	if len(o.changes) == 0 {
		t.Error("a task manager is listed that nobody was told of")
	}
}

// What a task manager runs goes on under the next job manager, to which another one refers
// it; the same one again gives it a new name, for it has given the subtasks to others.
func TestNextJobManager(t *testing.T) {
	first, second := open(t, 3), open(t, 4)
	other := listen(t)
	third := remote.NewMembers(remote.MembersOptions{Term: 4, Up: second.up})
	defer third.Close()
	var leads atomic.Bool
	accept(other, func(c net.Conn) {
		if leads.Load() {
			third.Take(c)
		} else {
			_ = remote.Refer(c, second.address())
		}
	})
	w := join(t, named("a"), first.address(), other.Addr().String())
	node := first.next(t, "a")[0].Node
	if got := take(t, w.began); got != node {
		t.Errorf("it is called %s, and %s there", got, node)
	}
	first.close()
	w.Send(control.Stopped{To: control.To{Node: node}}) // lost
	if got := second.next(t, "a")[0].Node; got != node {
		t.Errorf("%s is called %s by the next job manager", node, got)
	}
	if m, ok := take(t, second.up).(control.Running); !ok || m.Node != node {
		t.Errorf("it says first %+v", m)
	}
	second.Send(control.Start{To: control.To{Node: node}})
	if m := take(t, w.down); m != (control.Start{To: m.Target()}) {
		t.Errorf("got %v", m)
	}
	if len(w.lost)+len(w.began) > 0 {
		t.Error("it was stopped, though another job manager leads")
	}
	leads.Store(true)
	second.close()
	take(t, w.lost)
	if got := take(t, w.began); got == node {
		t.Errorf("it is %s again", got)
	}
}

// A task manager does not go on with the settings of a job manager that was started again with others.
func TestOtherSettings(t *testing.T) {
	first := open(t, 3)
	l := listen(t)
	second := remote.NewMembers(remote.MembersOptions{Term: 4, Up: first.up})
	defer second.Close()
	accept(l, second.Take)
	w := join(t, named("a"), first.address(), l.Addr().String())
	node := take(t, w.began)
	first.close()
	take(t, w.lost)
	if got := take(t, w.began); got == node || len(second.List()) != 1 || second.List()[0].Node != got {
		t.Errorf("%s is %s now, and the job manager knows %v", node, got, second.List())
	}
}

// Who says nothing for a lease is taken for gone, by both sides.
func TestSilenceEndsMembership(t *testing.T) { synctest.Test(t, testSilenceEndsMembership) }

func testSilenceEndsMembership(t *testing.T) {
	o := newOffice(t, 1, 500*time.Millisecond)
	network := pipes{"leader": o.Take, "mute": func(c net.Conn) {
		_, _ = bufio.NewReader(c).ReadString('\n')
		_, _ = io.WriteString(c, `{"node":"a.1","lease":40000000}`+"\n")
		_, _ = io.Copy(io.Discard, c)
	}}
	c := network.connect("leader")
	defer c.Close()
	if _, err := io.WriteString(c, `{"weir_control":1,"name":"mute","slots":1,"rows":"x","build":"b1","speaks":{"least":1,"most":99}}`+"\n"); err != nil {
		t.Fatal(err)
	}
	go io.Copy(io.Discard, c)
	o.next(t, "mute")
	o.next(t, "")
	take(t, joinOver(t, network, named("a"), "mute").lost)
}

// Who may not join hears why, does not ask again, and others can see it; whose name is taken
// asks until a lease is over, for that may be its own past. Who cannot run anything says so.
func TestRefusals(t *testing.T) { synctest.Test(t, testRefusals) }

func testRefusals(t *testing.T) {
	o := newOffice(t, 1, 2*time.Second)
	network := pipes{"leader": o.Take, "follower": func(c net.Conn) {
		_, _ = bufio.NewReader(c).ReadString('\n')
		_ = remote.Refer(c, "leader")
	}}
	joinOver(t, network, named("a"), "leader")
	o.next(t, "a")
	newer, none := named("b"), named("c")
	newer.Speaks, none.Slots = control.Versions{Least: 98, Most: 99}, 0
	upgrade := fmt.Sprintf(`task manager "b" speaks versions 98 to 99 of weir's protocol, the job manager %s: upgrade the job manager first`, control.Speaks())
	for want, m := range map[string]remote.Member{"already: give this one another name": named("a"), upgrade: newer, "at least one slot": none} {
		var refused *remote.RefusedError
		err := take(t, joinOver(t, network, m, "follower").ended)
		if !errors.As(err, &refused) || !strings.Contains(refused.Reason, want) {
			t.Errorf("%+v: got %v, want %q", m, err, want)
		}
		if told := take(t, o.refused); !strings.HasPrefix(told, m.Name+": ") || !strings.Contains(told, want) {
			t.Errorf("others see %q", told)
		}
		for len(o.refused) > 0 {
			<-o.refused
		}
	}
	if len(o.changes) > 0 {
		t.Errorf("the refused changed something: %v", <-o.changes)
	}
	c := network.connect("leader")
	defer c.Close()
	if _, err := fmt.Fprintf(c, `{"weir_control":1,"name":"late","slots":1,"rows":"x","build":"b1","speaks":{"least":1,"most":99},"now":%q}`+"\n", time.Now().Add(-time.Hour).Format(time.RFC3339)); err != nil {
		t.Fatal(err)
	}
	if told := take(t, o.refused); !strings.HasPrefix(told, `late: the clock of task manager "late" is 1h0m`) || !strings.Contains(told, "s behind that of the job manager: set both by") {
		t.Errorf("others see %q", told)
	}
	lame := joinOver(t, network, named("d"), "leader")
	if node := take(t, lame.began); !strings.HasPrefix(node, "d.") {
		t.Errorf("it is called %s", node)
	}
	take(t, o.up) // what "a" runs
	take(t, o.up) // and what "d" does: only from then on is nothing lost that it sends
	lame.Send(control.Failed{Reason: "no disk"})
	if told := take(t, o.refused); told != "d: no disk" {
		t.Errorf("others see %q", told)
	}
}
