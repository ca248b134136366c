package minicluster

import (
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"testing"
	"time"
)

// The environment of these tests.
const (
	envSeed  = "WEIR_SIM_SEED"  // run this seed alone, with its whole trace
	envSeeds = "WEIR_SIM_SEEDS" // how many; 1,000, with -short 200
	envFrom  = "WEIR_SIM_FROM"  // the first; 1
	envUser  = "WEIR_SIM_USER"  // not empty: all of them have a user, not a third

	envDisasters = "WEIR_SIM_DISASTERS" // not empty: all of them have disasters, not a seventh
	envIdle      = "WEIR_SIM_IDLE"      // not empty: all of them are idle for a year, not a ninth
)

// TestMain trades memory for time: runs make much garbage and keep little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	os.Exit(m.Run())
}

func number(t *testing.T, name string, other uint64) uint64 {
	text := os.Getenv(name)
	if text == "" {
		return other
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%q: want a number", name, text)
	}
	return n
}

// TestSimulation runs seeds.
func TestSimulation(t *testing.T) {
	o := Options{User: os.Getenv(envUser) != "", Disasters: os.Getenv(envDisasters) != "", Idle: os.Getenv(envIdle) != ""}
	if o.Seed = number(t, envSeed, 0); o.Seed != 0 {
		o.Trace = 1 << 20
		stats, err := Run(o)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("seed %d: %+v", o.Seed, stats)
		return
	}
	seeds := uint64(1000)
	if testing.Short() {
		seeds = 200
	}
	runAll(t, o, number(t, envFrom, 1), number(t, envSeeds, seeds))
}

// runAll runs seeds on all cores; those that fail are run again with their last events, until
// there are three.
func runAll(t *testing.T, o Options, from, seeds uint64) (sum Stats) {
	var mu sync.Mutex
	var group sync.WaitGroup
	begin, next, failed := time.Now(), from, 0
	for range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for next < from+seeds && failed < 3 {
				mine := o
				mine.Seed = next
				next++
				mu.Unlock()
				stats, err := Run(mine)
				if err != nil {
					mine.Trace = 60
					_, err = Run(mine)
				}
				mu.Lock()
				if sum.add(stats); err != nil {
					failed++
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	t.Logf("%d seeds from %d in %v: %+v", next-from, from, time.Since(begin).Round(time.Millisecond), sum)
	return sum
}

func (s *Stats) add(o Stats) {
	s.Steps += o.Steps
	s.Records += o.Records
	s.Epochs += o.Epochs
	s.Completed += o.Completed
	s.Aborted += o.Aborted
	s.WorkerKills += o.WorkerKills
	s.ManagerKills += o.ManagerKills
	s.Deposed += o.Deposed
	s.TakenOver += o.TakenOver
	s.Zombies += o.Zombies
	s.StoreFaults += o.StoreFaults
	s.Attempts += o.Attempts
	s.Swept += o.Swept
	s.Requests += o.Requests
	s.Stops += o.Stops
	s.EndedEarly += o.EndedEarly
	s.Submits += o.Submits
	s.Restores += o.Restores
	s.Adoptions += o.Adoptions
	s.Refused += o.Refused
	s.Cancels += o.Cancels
	s.Suspends += o.Suspends
	s.Rescales += o.Rescales
	s.Disposed += o.Disposed
	s.HeadStarts += o.HeadStarts
	s.RanAhead += o.RanAhead
	s.Followed += o.Followed
	s.Heirs += o.Heirs
	s.Stalled += o.Stalled
	s.Balanced += o.Balanced
	s.Stayed += o.Stayed
	s.Moved += o.Moved
	s.Mended += o.Mended
	s.WentOn += o.WentOn
	s.Spanned += o.Spanned
	s.LostLogs += o.LostLogs
	s.OlderLogs += o.OlderLogs
	s.Rivals += o.Rivals
	s.Inherited += o.Inherited
	s.Fenced += o.Fenced
	s.Skipped += o.Skipped
	s.Years += o.Years
	s.TakenIdle += o.TakenIdle
	s.Waited += o.Waited
	s.Damaged += o.Damaged
	s.FellBack += o.FellBack
	s.Failed += o.Failed
}

// TestSimulationEager lets retention and sweep do their worst.
func TestSimulationEager(t *testing.T) { runSome(t, Options{Eager: true}) }

// TestSimulationUnrest lets task managers and leaders be lost and live on all the time.
func TestSimulationUnrest(t *testing.T) {
	sum := runSome(t, Options{Unrest: 5})
	if sum.Balanced == 0 {
		t.Error("no job was moved to balance the task managers")
	}
}

// TestSimulationRestless hands jobs over all the time.
func TestSimulationRestless(t *testing.T) {
	sum := runSome(t, Options{Restless: true})
	if sum.Stalled == 0 {
		t.Error("no handover skipped a stalled checkpoint")
	}
	if sum.Followed == 0 {
		t.Error("no head start was given a later checkpoint")
	}
}

// TestSimulationMoving lets key groups stay with their runners all the time.
func TestSimulationMoving(t *testing.T) {
	if sum := runAll(t, Options{Moving: true}, 1, 30); sum.Stayed < 10 {
		t.Errorf("%d subtasks went on with a runner, and only %d took rows before their store had come", sum.Heirs, sum.Stayed)
	}
}

// TestSimulationBrittle restarts regions all the time.
func TestSimulationBrittle(t *testing.T) {
	if sum := runSome(t, Options{Brittle: true}); sum.WentOn < 20 || sum.Moved == 0 || sum.Spanned == 0 && !testing.Short() {
		t.Errorf("only %d times did subtasks go on beside a region that restarted, %d went to another worker, %d regions lay on several", sum.WentOn, sum.Moved, sum.Spanned)
	}
}

// TestSimulationDisasters loses logs, restores older copies and starts second clusters all the time.
func TestSimulationDisasters(t *testing.T) {
	sum := runSome(t, Options{Disasters: true})
	if min(sum.LostLogs, sum.OlderLogs, sum.Rivals, sum.Inherited, sum.Fenced) < 10 {
		t.Errorf("too few disasters: %+v", sum)
	}
}

// TestSimulationIdle lets kills and disasters strike jobs that have been idle for longer than every retention and lease.
func TestSimulationIdle(t *testing.T) {
	const seeds = 30
	if sum := runAll(t, Options{Idle: true, Disasters: true}, 1, seeds); sum.Years != seeds || sum.TakenIdle == 0 {
		t.Errorf("%d of %d jobs were idle for a year, and %d were taken over then", sum.Years, seeds, sum.TakenIdle)
	}
}

func runSome(t *testing.T, o Options) Stats {
	seeds := uint64(200)
	if testing.Short() {
		seeds = 40
	}
	return runAll(t, o, 1, seeds)
}
