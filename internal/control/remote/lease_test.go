package remote_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// A wire lies between a task manager and a job manager, in made-up time.
type wire struct {
	ctx      context.Context
	members  atomic.Pointer[remote.Members]
	up, down atomic.Bool // that way is held
	dead     atomic.Bool // what MembersOptions.Ended says

	mu      sync.Mutex
	ends    [2][]net.Conn        // towards the task manager, and the job manager
	runs    map[string]time.Time // until when each node ran, or its workers would have
	listed  []remote.Member
	givenUp map[string]time.Time
}

// newWire starts both. stop ends them.
func newWire(t *testing.T) (w *wire, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	w = &wire{ctx: ctx, runs: map[string]time.Time{}, givenUp: map[string]time.Time{}}
	first := w.elect(5)
	m := remote.NewMembership(remote.JoinOptions{JobManagers: []string{"x"}, Dial: w.dial, Member: named("a"),
		Begin: func(node string, _ []byte, _ string) (remote.Worker, error) { return leased{w, node}, nil }})
	ended := make(chan error)
	go func() { ended <- m.Run(ctx) }()
	synctest.Wait()
	return w, func() {
		first.Close()
		w.members.Load().Close()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		w.reset(0)
		w.reset(1)
		<-time.After(time.Minute)
	}
}

func (w *wire) elect(term dataflow.Term) *remote.Members {
	m := remote.NewMembers(remote.MembersOptions{Term: term, Up: leased{}, Changed: w.changed, Ended: func(context.Context, remote.Member) bool { return w.dead.Load() }})
	w.members.Store(m)
	return m
}

func (w *wire) changed(all []remote.Member) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.listed {
		if !slices.Contains(all, m) {
			w.givenUp[m.Node] = time.Now()
		}
	}
	w.listed = all
}

func (w *wire) dial(context.Context, string) (net.Conn, error) {
	if w.up.Load() {
		return nil, errors.New("no answer")
	}
	here, near := net.Pipe()
	there, far := net.Pipe()
	w.mu.Lock()
	w.ends[0], w.ends[1] = append(w.ends[0], near), append(w.ends[1], far)
	w.mu.Unlock()
	go w.carry(near, far, &w.up)
	go w.carry(far, near, &w.down)
	w.members.Load().Take(there)
	return here, nil
}

// carry takes a moment for all that it passes on, and longer while it is held.
func (w *wire) carry(from, to net.Conn, held *atomic.Bool) {
	for buf := make([]byte, 1024); ; {
		n, err := from.Read(buf)
		for <-time.After(time.Millisecond); held.Load() && w.ctx.Err() == nil; {
			<-time.After(50 * time.Millisecond)
		}
		if errors.Is(err, io.EOF) {
			to.Close()
		}
		if err != nil {
			return
		}
		to.Write(buf[:n])
	}
}

// reset breaks all connections for one side, and the other is not told.
func (w *wire) reset(side int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.ends[side] {
		c.Close()
	}
}

// leased is a remote.Worker that notes for how long it runs.
type leased struct {
	w    *wire
	node string
}

func (leased) Send(control.Message)       {}
func (leased) Running() []control.Message { return nil }
func (l leased) End()                     { l.Renew(0) }

func (l leased) Renew(left time.Duration) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	l.w.runs[l.node] = time.Now().Add(left)
}

// overlaps returns how many nodes were given up in a history of faults, and how many of them while they ran.
func overlaps(t *testing.T, seed uint64) (givenUp, running int) {
	synctest.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(seed, 1))
		w, stop := newWire(t)
		for range 20 {
			<-time.After(time.Duration(r.Int64N(int64(remote.DefaultLease))))
			w.up.Store(r.IntN(3) == 0)
			if w.down.Store(r.IntN(3) == 0); r.IntN(3) == 0 {
				w.reset(r.IntN(2))
			}
		}
		w.up.Store(false)
		w.down.Store(false)
		<-time.After(3 * remote.DefaultLease)
		if all := w.members.Load().List(); len(all) != 1 {
			t.Errorf("seed %d: the network is well again, and %v are there", seed, all)
		}
		stop()
		for node, at := range w.givenUp {
			if givenUp++; w.runs[node].After(at) {
				running++
			}
		}
	})
	return givenUp, running
}

// Whatever the network holds back or breaks, a node is given up only when it has stopped.
func TestNobodyIsGivenUpWhoRuns(t *testing.T) {
	all := 0
	for seed := range testenv.Seeds(200) {
		givenUp, running := overlaps(t, seed)
		if all += givenUp; running > 0 {
			t.Errorf("seed %d: %d of %d nodes ran on", seed, running, givenUp)
		}
	}
	if all < 200 {
		t.Errorf("only %d nodes were given up", all)
	}
	defer failpoint.SwitchOff(failpoint.Lease)()
	for seed := range testenv.Seeds(20) {
		if _, running := overlaps(t, seed); running > 0 {
			return
		}
	}
	t.Error("a job manager that waits for no lease is not found out")
}

// The lease of a process that has ended is not waited for.
func TestEndedIsGoneAtOnce(t *testing.T) {
	for dead, want := range map[bool]int{true: 0, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			w, stop := newWire(t)
			defer stop()
			<-time.After(time.Minute)
			w.dead.Store(dead)
			w.reset(1)
			<-time.After(time.Second)
			if got := len(w.members.Load().List()); got != want {
				t.Errorf("ended %v: %d are there, want %d", dead, got, want)
			}
		})
	}
}

// Only a job manager of a later term renews the lease that another gave.
func TestStaleTermRenewsNothing(t *testing.T) {
	for term, want := range map[dataflow.Term]bool{4: false, 6: true} {
		synctest.Test(t, func(t *testing.T) {
			w, stop := newWire(t)
			defer stop()
			<-time.After(time.Minute)
			first := w.members.Load()
			w.elect(term)
			first.Close()
			end := time.Now().Add(remote.DefaultLease)
			<-time.After(remote.DefaultLease / 2)
			w.mu.Lock()
			defer w.mu.Unlock()
			if got := w.runs["a.5.1"].After(end); got != want || len(w.runs) != 1 {
				t.Errorf("term %d renews: %v, want %v; nodes: %v", term, got, want, w.runs)
			}
		})
	}
}
