package faults

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// A storm is what a cluster has to live through.
type storm struct {
	*crew
	machines bool // no worker stands still without its task manager
	r        *rand.Rand
	stops    string         // folder of failpoint.EnvStops
	stopped  string         // log of those who stand still
	history  string         // of the owners of key groups
	hit      map[string]int // faults, by what they met
	wasSick  map[*run]bool
	asking   sync.WaitGroup // users
}

// Processes of a cluster are killed, stand still for longer than every lease and go on, and
// are cut off from one another, every fourth time while the job is handed over, and every number is in the table and in the topic once,
// and in the copy that a second job makes of that. No key group ever has two owners.
// Disks fill up, state folders vanish and nodes join. At last everything but the lake and a backup of the checkpoint
// store is lost, and after weir recover the tables still have every number once.
// WEIR_STORM=KILLS,ZOMBIES,PARTITIONS says how often. The other faults come in proportion to the partitions.
func TestStorm(t *testing.T) {
	testenv.Part(t, "faults")
	var kills, zombies, partitions int
	if n, err := fmt.Sscanf(cmp.Or(os.Getenv("WEIR_STORM"), "6,2,1"), "%d,%d,%d", &kills, &zombies, &partitions); err != nil || n != 3 {
		t.Fatalf("WEIR_STORM is not KILLS,ZOMBIES,PARTITIONS: %v", err)
	}
	testenv.Python(t)
	if !withOwnMounts(t) {
		return
	}
	s := newStorm(t, seeded(t))
	s.voting(3)
	s.w.startFeed(2000, 0)
	s.submit()
	s.submit("--name", "copy", "-p", "2", "--", "copy=true")
	view := s.submitView()
	copied := consume(t, s.w.brokers, "copy", s.w.keys)
	s.until("there are four workers", func() bool { return len(s.processes()) >= 4 })
	what := slices.Concat(slices.Repeat([]func(){s.killOne}, kills), slices.Repeat([]func(){s.zombie}, zombies), slices.Repeat([]func(){s.partition}, partitions))
	others := []func(){s.fillWorker, s.fillLeader, s.removeState, s.removeState, s.addNode}
	what = append(what, slices.Repeat(others, (partitions+1)/2)...)
	var backup string
	s.r.Shuffle(len(what), func(i, j int) { what[i], what[j] = what[j], what[i] })
	for i, f := range what {
		s.progress(fmt.Sprintf("%d faults", i))
		if i == len(what)/2 {
			backup = s.backUp()
		}
		if i%4 == 1 {
			s.rescale()
		}
		f()
		for _, name := range s.names() {
			select {
			case <-s.of(name).Done():
				s.w.fatalf(s.of(name), "%s ended by itself: %v", name, s.of(name).Wait())
			default:
			}
		}
	}
	s.asking.Wait()
	s.progress("the last fault")
	managers, workers := filepath.Join(s.w.dir, "weir.log"), filepath.Join(filepath.Dir(s.w.dir), "out-*.txt")
	ahead, kept := mentions(t, managers, "gets a head start"), mentions(t, workers, "goes on with the memory")
	t.Logf("%d attempts had a head start, in which %d subtasks kept their memory", ahead, kept)
	if ahead >= 10 && kept == 0 {
		t.Error("no fault met key groups that stay")
	}
	t.Log(s.hit)
	s.w.mustHaveOneOwner(s.history)
	n := s.finish()
	s.until("all is copied", func() bool { return copied.distinct() >= n })
	v := copied.judge(n)
	if t.Log("the copy,", v); !v.clean() {
		t.Errorf("want %d rows in the copy, each once", n)
	}
	s.judgeTables(n, view)

	// The topics get the rows since the backup again, as weir recover says, so only the tables are judged.
	s.restore(backup)
	s.w.feedFrom(n, 2000, n+4000)
	s.judgeTables(s.w.finishFeed(false), s.w.at, view)
}

// mentions counts a text in the files that match a pattern.
func mentions(t *testing.T, pattern, text string) (n int) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		n += strings.Count(string(b), text)
	}
	return n
}

// seeded is by WEIR_FAULTS_SEED, if that is set.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(os.Getenv("WEIR_FAULTS_SEED"), 10, 64)
	if err != nil {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 7))
}

// newStorm starts a crew.
func newStorm(t *testing.T, r *rand.Rand, env ...string) *storm {
	t.Helper()
	w := openWorld(t, 997, scratch(t)) // not beside other tests: its leases are short
	s := &storm{r: r, stops: filepath.Join(filepath.Dir(w.dir), "stops"), stopped: filepath.Join(filepath.Dir(w.dir), "stopped")}
	if err := os.Mkdir(s.stops, 0o755); err != nil {
		t.Fatal(err)
	}
	s.history, s.hit = filepath.Join(filepath.Dir(w.dir), "owners"), map[string]int{}
	w.env = append(env, failpoint.EnvHistory+"="+s.history, failpoint.EnvStops+"="+s.stops, failpoint.EnvLog+"="+s.stopped)
	s.crew = &crew{w: w, web: newNetwork(t), lease: 2 * time.Second, counts: ownLine}
	if hasOwnMounts() {
		s.disks, s.wasSick = map[string]bool{}, map[*run]bool{}
	}
	s.open(3)
	return s
}

// processes returns the workers of all task managers.
func (s *storm) processes() (pids []int) {
	for _, name := range s.taskManagers() {
		pids = append(pids, s.workers[name].children()...)
	}
	return pids
}

// rescale returns at some moment of a handover. What becomes of that is left open.
func (s *storm) rescale() {
	parallelism, at := strconv.Itoa(3+s.r.IntN(2)), s.leader().rest() // two task managers have room for it
	s.w.t.Logf("rescale to %s", parallelism)
	s.asking.Go(func() {
		_, _ = command("", filepath.Join(s.w.bin, "weir"), "rescale", pipeline, "-p", parallelism, "--job-manager", at)
	})
	<-time.After(time.Duration(s.r.IntN(1000)) * time.Millisecond)
}

func (s *storm) killOne() {
	names, workers := s.names(), s.processes()
	i := s.r.IntN(len(names) + len(workers))
	if i >= len(names) {
		s.w.t.Logf("kill worker %d", workers[i-len(names)])
		s.hit["killed workers"]++
		syscall.Kill(workers[i-len(names)], syscall.SIGKILL)
		return
	}
	name := names[i]
	s.hit["killed nodes"]++
	s.limited = s.r.IntN(2) == 0
	s.w.t.Logf("kill %s", name)
	s.of(name).Kill()
	if s.r.IntN(2) == 0 { // else it is back at once
		s.progress("the death of " + name)
	}
	s.again(name)
}

// zombie lets a process stand still at a fault point until others have gone on without it.
func (s *storm) zombie() {
	points := failpoint.Points()
	s.zombieAt(points[s.r.IntN(len(points))], func(int) bool { return true })
}

// stopAt makes the next process that reaches a point stop itself there, and returns its id.
func (s *storm) stopAt(point failpoint.Point) int {
	s.w.t.Helper()
	s.arm(point)
	return s.awaitStop(point)
}

func (s *storm) arm(point failpoint.Point) {
	s.w.t.Helper()
	if err := os.WriteFile(s.stopped, nil, 0o644); err != nil { // who stood still before is forgotten
		s.w.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.stops, string(point)), nil, 0o644); err != nil {
		s.w.t.Fatal(err)
	}
}

func (s *storm) awaitStop(point failpoint.Point) (self int) {
	s.w.t.Helper()
	s.until("a process stands still at "+string(point), func() bool {
		_, err := fmt.Sscanf(lastLine(s.stopped), "failpoint="+string(point)+" hit=1 pid=%d", &self)
		return err == nil
	})
	s.until("it has stopped itself", func() bool { state, _ := stateOf(self); return strings.Contains("TZ", state) }) // else it would do so when it goes on
	return self
}

// zombieAt lets it stand still at a point, at least until something has happened.
func (s *storm) zombieAt(point failpoint.Point, happened func(pid int) bool) {
	s.w.t.Helper()
	self := s.stopAt(point)
	name, still := "a worker", []int{self}
	for _, n := range s.names() {
		machine := append(s.of(n).children(), s.of(n).Pid())
		if i := slices.Index(machine, self); i == len(machine)-1 || i >= 0 && (s.machines || s.r.IntN(4) > 0) { // a worker by itself is killed for it as a rule
			name, still = n, machine
			break
		}
	}
	s.hit["zombie "+name]++
	signal := func(sig syscall.Signal) {
		for _, i := range s.r.Perm(len(still)) {
			syscall.Kill(still[i], sig) // a worker may have ended
		}
	}
	signal(syscall.SIGSTOP)
	s.w.t.Logf("%s stands still at %s", name, point)
	since := time.Now()
	s.progress("a process stands still")
	s.until("its lease is over", func() bool { return time.Since(since) > s.lease && happened(self) })
	signal(syscall.SIGCONT)
	s.w.t.Logf("%s goes on after %v", name, time.Since(since).Round(time.Millisecond))
}

// partition cuts any processes off.
func (s *storm) partition() {
	names := s.names()
	s.r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	n := 1 + s.r.IntN(len(names)-1)
	s.part(names[:n], names[n:])
}

// part cuts some processes off from others for longer than a lease: both ways, one way, or now and then.
func (s *storm) part(some, others []string) {
	how := []string{"both ways", "one way", "flapping"}[s.r.IntN(3)]
	s.w.t.Logf("%v are cut off from %v, %s", some, others, how)
	cut := func(is bool) {
		s.web.hold(is, some, others)
		if how != "one way" {
			s.web.hold(is, others, some)
		}
	}
	for since := time.Now(); time.Since(since) < s.lease*2; {
		cut(true)
		for part := time.Now(); time.Since(part) < s.lease*2; <-time.After(10 * time.Millisecond) {
			if how == "flapping" && time.Since(part) > s.lease/4 {
				break
			}
		}
		cut(false)
		if how == "flapping" {
			<-time.After(s.lease / 8)
		}
	}
}

// Without the check of a table's transactions a zombie that does not heed its lease adds the files of an epoch once more
// that was committed without it, and that are merged with others by then.
func TestZombieIsSeen(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.Python(t)
	s := newStorm(t, rand.New(rand.NewPCG(1, 7)), fmt.Sprintf("%s=%s,%s,%s", failpoint.EnvGuards, failpoint.TxnCheck, failpoint.Halt, failpoint.Lease))
	s.machines = true
	s.w.startFeed(1000, 0)
	s.submit()
	s.progress("the start")
	before, merged := -1, false
	s.zombieAt(failpoint.DeltaBeforePut, func(worker int) bool {
		epochs, _, _ := s.w.history()
		if before < 0 {
			before = epochs
		}
		if !merged && epochs > before { // the sink's own compaction leaves a file until there are others of its size
			table, _ := s.w.commits()
			_, err := table.Optimize(t.Context(), deltalake.OptimizeOptions{})
			if merged = !errors.As(err, new(*deltalake.ConflictError)); merged && err != nil {
				t.Fatal(err)
			}
		}
		if !merged {
			return false
		}
		// The worker goes on first, or its task manager might end it before it has committed.
		_ = syscall.Kill(worker, syscall.SIGCONT) // it may have ended since
		return s.w.committedAnEpochTwice()
	})
	s.progress("the zombie's return")
	n := s.w.finishFeed(true)
	s.until("the last numbers are in the topic", func() bool { return s.w.sink.has(n-1, n-s.w.keys) })
	if _, err := s.weir("stop", "--drain", pipeline); err != nil {
		s.w.fatalf(s.managers[0].run, "drain: %v", err)
	}
	for _, v := range s.w.judgeTable(n) {
		t.Log(v)
		if v.Twice == 0 {
			t.Errorf("%s; want the zombie's rows twice", v)
		}
	}
}

func (w *world) committedAnEpochTwice() bool {
	seen := map[string]bool{}
	_, history := w.commits()
	for _, c := range history {
		epoch := c.Info.OperationParameters["epochId"]
		if c.Info.Operation == "STREAMING UPDATE" && seen[epoch] {
			return true
		}
		seen[epoch] = true
	}
	return false
}
