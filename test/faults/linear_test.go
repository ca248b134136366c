package faults

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// What job managers say of jobs, tokens and drains is as if one of them had answered all users, one after the
// other, though the one that leads stands still and goes on, is cut off, and is killed. WEIR_HISTORIES says
// how many are recorded.
func TestLinearizable(t *testing.T) {
	testenv.Part(t, "faults")
	h, histories := newHearing(t)
	all := map[string]int{}
	for n := range histories {
		ops := h.record(h.stall, h.cutOff, h.killLeader)
		for _, op := range ops {
			if q := op.Input.(question); q.verb == look {
				all[fmt.Sprint(q.kind, " ", q.verb)]++
			} else {
				all[fmt.Sprint(q.kind, " ", q.verb, " ", op.Output)]++
			}
		}
		for _, part := range oneManager.Partition(ops) {
			if verdict := porcupine.CheckOperationsTimeout(oneManager, part, 2*time.Minute); verdict != porcupine.Ok {
				for _, op := range part {
					t.Logf("%v to %v: %v: %q %v", time.Duration(op.Call), time.Duration(op.Return), op.Input, op.Output, op.Metadata)
				}
				t.Fatalf("history %d: porcupine says %s", n, verdict)
			}
		}
		t.Logf("history %d: %d operations are linearizable", n, len(ops))
	}
	t.Log(all)
	for _, k := range []kind{aDrain, aToken, aJob} {
		if all[fmt.Sprint(k, " ", create, " ", done)] == 0 || all[fmt.Sprint(k, " ", look)] == 0 {
			t.Errorf("no %s was made and looked at", k)
		}
	}
}

// A job manager that does not ask the others whether it still leads is found out when it has stood still.
func TestUnverifiedIsNotLinearizable(t *testing.T) {
	testenv.Part(t, "faults")
	h, _ := newHearing(t, failpoint.EnvGuards+"="+string(failpoint.Verify))
	for n := range 40 { // its answers race with the news that it leads no more
		if porcupine.CheckOperationsTimeout(oneManager, h.record(h.stall), time.Minute) == porcupine.Illegal {
			t.Logf("history %d is not linearizable", n)
			return
		}
	}
	t.Error("porcupine finds no stale answer")
}

// A hearing is a storm in which users ask and ask.
type hearing struct {
	*storm
	secret, pack string
	recorded     int
	users        *users // of the history that is being recorded
}

func newHearing(t *testing.T, env ...string) (h *hearing, histories int) {
	t.Helper()
	histories, err := strconv.Atoi(cmp.Or(os.Getenv("WEIR_HISTORIES"), "1"))
	if err != nil {
		t.Fatalf("WEIR_HISTORIES: %v", err)
	}
	dir := t.TempDir()
	h = &hearing{secret: "the secret of this hearing", pack: filepath.Join(dir, "idle.wj")}
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(h.secret), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("WEIR_SECRET_FILE", filepath.Join(dir, "secret"))
	h.storm = newStorm(t, seeded(t), env...)
	if _, err := command("", filepath.Join(h.w.bin, "weir"), "build", "testdata/idle.yaml", "-o", h.pack); err != nil {
		t.Fatal(err)
	}
	h.voting(3)
	return h, histories
}

// record lets users ask all job managers during some faults, which come in any order.
func (h *hearing) record(faults ...func()) []porcupine.Operation {
	h.w.t.Helper()
	// All things have new names, for what was asked in the history before may still be on its way.
	h.recorded++
	node := fmt.Sprint("h", h.recorded)
	h.startWorker(node)
	defer h.workers[node].Kill()
	u := &users{secret: h.secret, pack: h.pack, begin: time.Now(), unheard: map[thing]int{}, seen: map[thing]string{}, ids: map[string]string{},
		things: []thing{{aDrain, node}, {aToken, node + "a"}, {aToken, node + "b"}, {aJob, node + "a"}, {aJob, node + "b"}}}
	h.users = u
	h.direct(nil)
	h.until(node+" has joined", func() bool { _, err := u.look(u.things[0], u.doors[0]); return err == nil })
	ctx, stop := context.WithCancel(h.w.t.Context())
	defer stop()
	for user := range 8 {
		r := rand.New(rand.NewPCG(h.r.Uint64(), uint64(user)))
		h.asking.Go(func() {
			for ; ctx.Err() == nil; <-time.After(time.Duration(r.IntN(60)) * time.Millisecond) {
				q, door := u.next(r)
				u.ask(user, q, door)
			}
		})
	}
	h.answered(200)
	for _, i := range h.r.Perm(len(faults)) {
		faults[i]()
		h.answered(50)
	}
	stop()
	h.asking.Wait()
	for _, of := range u.things {
		if of.kind == aJob {
			_, _ = h.weir("cancel", of.name) // if it runs
		}
	}
	return u.ops
}

// answered waits until the history has grown by so many operations.
func (h *hearing) answered(more int) {
	h.w.t.Helper()
	length := func() int {
		h.users.mu.Lock()
		defer h.users.mu.Unlock()
		return len(h.users.ops)
	}
	before := length()
	h.until("users are answered", func() bool { return length() >= before+more })
}

// direct sends users to all job managers but one, which may be nil.
func (h *hearing) direct(but *office) {
	var doors []string
	for _, m := range h.managers {
		if m != but {
			doors = append(doors, m.rest())
		}
	}
	h.users.mu.Lock()
	defer h.users.mu.Unlock()
	h.users.doors = doors
}

// stall lets the leader stand still until another has decided much. Questions wait for it when it goes on.
func (h *hearing) stall() {
	leader := h.leader()
	door := leader.rest()
	h.direct(leader)
	leader.Signal(syscall.SIGSTOP)
	h.answered(60)
	for i, of := range slices.Repeat(h.users.things, 4) {
		h.asking.Go(func() { h.users.ask(100+i, question{thing: of, verb: look}, door) })
	}
	<-time.After(100 * time.Millisecond)
	leader.Signal(syscall.SIGCONT)
	h.direct(nil)
}

// cutOff parts the leader and some task managers from the rest. Users reach both sides.
func (h *hearing) cutOff() {
	leader := h.leader().name
	var sides [2][]string
	own := h.r.IntN(2) // which of them is not heard, if it is one way
	for _, name := range append(h.names(), h.users.things[0].name) {
		side := 1 - own
		if name == leader || h.workers[name] != nil && h.r.IntN(2) == 0 {
			side = own
		}
		sides[side] = append(sides[side], name)
	}
	h.part(sides[0], sides[1])
}

func (h *hearing) killLeader() {
	leader := h.leader()
	leader.Kill()
	h.startManager(leader)
	h.direct(nil)
}
