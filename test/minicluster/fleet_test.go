package minicluster

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	wall "github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/balance"
)

// The simulation of a fleet runs the real job manager in virtual time, with many jobs on the modelled task managers of
// fleet_world_test.go. After each disturbance the load must settle, with few moves, and then nothing may move.

const (
	fleetReportEvery = 5 * time.Second
	fleetInterval    = time.Minute // of checkpoints
	fleetSettles     = 6 * time.Minute
	fleetRests       = 2 * time.Minute
	fleetBand        = 0.15
)

type fleetOptions struct {
	seed             uint64
	jobs, nodes      int
	stayPut, forgets bool
}

// runFleet returns what went wrong.
func runFleet(t *testing.T, o fleetOptions) (problems []string) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{
			replica: jobmanager.NewReplica(), began: time.Now(), forgets: o.forgets, r: rand.New(rand.NewPCG(o.seed, 88)),
			nodes: map[string]*fleetNode{}, jobs: map[dataflow.Pipeline]*fleetJob{}, attempts: map[control.To]*fleetAttempt{},
		}
		var err error
		options := jobmanager.Options{Store: objstore.NewMem(nil), StayPut: o.stayPut, Sick: f.sick, Loads: f.machineLoads}
		f.manager, err = jobmanager.New(options, f.replica, f, f)
		if err != nil {
			t.Fatal(err)
		}
		defer f.manager.Close()
		tenth := max(1, o.nodes/10)
		f.change(o.nodes-2*tenth, nil)
		f.manager.Resume()
		needed := 0
		for _, step := range []struct {
			name string
			do   func()
		}{
			{"jobs start", func() { f.submit(t, o.jobs) }},
			{"nodes join", func() { f.change(2*tenth, nil) }},
			{"nodes slow down", func() { f.change(tenth, func(name string) { f.nodes[name].slowdown = 2.5 }) }},
			{"nodes leave", func() { f.change(tenth, func(name string) { delete(f.nodes, name) }) }},
			{"disks are lost", func() { f.change(tenth, func(name string) { f.nodes[name].diskLost = true }) }},
			{"others join", func() { f.change(2*tenth, nil) }},
		} {
			_, _, before := f.loads()
			step.do()
			f.pass(t, 25*time.Second) // failovers are over, and nothing has moved for load yet
			loads, _, _ := f.loads()
			least, worstBefore := fewestMoves(loads), worstDeviation(loads)
			f.pass(t, fleetSettles)
			_, _, settled := f.loads()
			f.pass(t, fleetRests)
			loads, astray, after := f.loads()
			worst := worstDeviation(loads)
			t.Logf("%-15s %3d nodes: from %3.0f %% to %4.1f %% off the mean, with %3d moves for at least %3d, and %d late",
				step.name, len(loads), 100*worstBefore, 100*worst, after-before, least, after-settled)
			needed += least
			if worst > fleetBand || astray > 0 {
				problem := fmt.Sprintf("%s: a node is %.0f %% off the mean, and %d subtasks have none", step.name, 100*worst, astray)
				problems = append(problems, problem)
			}
			if after-settled > 1+o.jobs/200 { // noise takes a node near the edge over it now and then
				problems = append(problems, fmt.Sprintf("%s: %d subtasks move after it has settled", step.name, after-settled))
			}
		}
		_, _, moves := f.loads()
		t.Logf("%d moves for at least %d", moves, needed)
		if moves >= 2*needed {
			problems = append(problems, fmt.Sprintf("%d moves, where %d were needed", moves, needed))
		}
		problems = append(problems, f.verify()...)
	})
	return problems
}

// submit starts jobs of very different load and state. One in five has several subtasks.
func (f *fleet) submit(t *testing.T, jobs int) {
	graph := dataflow.Graph{Operators: []dataflow.Operator{
		{Name: "in", Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: "topic"}},
		{Name: "out", Kind: dataflow.KindSink, Connector: &dataflow.Connector{Kind: "table"}},
	}, Edges: []dataflow.Edge{{From: "in", To: "out"}}}
	for i := range jobs {
		s := jobmanager.Submission{Pipeline: dataflow.Pipeline(fmt.Sprint("p", i)), Graph: graph}
		s.Parallelism, s.Options.Checkpoint = 1, checkpoint.Options{Interval: fleetInterval}
		f.mu.Lock()
		if f.r.IntN(5) == 0 {
			s.Parallelism = 2 + f.r.IntN(3)
		}
		f.jobs[s.Pipeline] = &fleetJob{
			busy: min(0.4, f.r.ExpFloat64()/10), bytes: 1 + int64(f.r.ExpFloat64()*(50<<20)),
			visible: make([]int64, s.Parallelism), on: make([]string, s.Parallelism),
		}
		f.mu.Unlock()
		if _, err := f.manager.Submit(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}
}

func (f *fleet) pass(t *testing.T, d time.Duration) {
	for range d / fleetReportEvery {
		f.report()
		wall.Sleep(t.Context(), wall.Wall(), fleetReportEvery)
	}
}

// verify returns the rows that were lost or doubled, and the tables that have fallen behind.
func (f *fleet) verify() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	for p, j := range f.jobs {
		behind := f.row() - slices.Min(j.visible)
		if behind > 2*int64(fleetInterval/time.Second) {
			f.problems = append(f.problems, fmt.Sprintf("%s lacks its last %d rows", p, behind))
		}
	}
	return f.problems[:min(len(f.problems), 10)]
}

func sumOf(loads []float64) (sum float64) {
	for _, l := range loads {
		sum += l
	}
	return sum
}

func meanLoad(byNode map[string][]float64) (mean float64) {
	for _, loads := range byNode {
		mean += sumOf(loads) / float64(len(byNode))
	}
	return mean
}

func worstDeviation(byNode map[string][]float64) (worst float64) {
	mean := meanLoad(byNode)
	for _, loads := range byNode {
		worst = max(worst, math.Abs(sumOf(loads)/mean-1))
	}
	return worst
}

// fewestMoves is a lower bound of the moves that bring all nodes within the tolerance. Each node above it must lose at
// least its largest slots. Each node below it must gain at least so many of the largest slots that there are.
func fewestMoves(byNode map[string][]float64) int {
	mean := meanLoad(byNode)
	var all, deficits []float64
	out := 0
	for _, loads := range byNode {
		all = append(all, loads...)
		excess := sumOf(loads) - mean*(1+balance.Tolerance)
		for _, l := range slices.Backward(slices.Sorted(slices.Values(loads))) {
			if excess > 0 {
				excess, out = excess-l, out+1
			}
		}
		deficit := mean*(1-balance.Tolerance) - sumOf(loads)
		if deficit > 0 {
			deficits = append(deficits, deficit)
		}
	}
	slices.Sort(all)
	each, together, missing := 0, 0, sumOf(deficits)
	for _, deficit := range deficits {
		each += int(math.Ceil(deficit / all[len(all)-1]))
	}
	for ; missing > 0; together++ {
		missing -= all[len(all)-1-together]
	}
	return max(out, each, together)
}

func TestFleet(t *testing.T) {
	testenv.QuickPart(t, "random")
	t.Parallel()
	problems := runFleet(t, fleetOptions{seed: 1, jobs: 100, nodes: 10})
	if len(problems) > 0 {
		t.Error(strings.Join(problems, "\n"))
	}
}

// TestLargeFleet runs the real job manager with 1,000 jobs in virtual time. Its 100 task managers are models that
// speak the control protocol, and they join, slow down, leave and lose disks. After each change every node must be
// within 15 % of the mean load, and each table must get every row once. All moves together must be fewer than twice a
// lower bound of those needed.
func TestLargeFleet(t *testing.T) {
	testenv.Part(t, "random")
	problems := runFleet(t, fleetOptions{seed: number(t, "WEIR_SIM_FROM", 1), jobs: 1000, nodes: 100})
	if len(problems) > 0 {
		t.Error(strings.Join(problems, "\n"))
	}
}

// The checks notice a job manager that does not balance, and task managers that lose rows.
func TestFleetFindsPlantedBugs(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]fleetOptions{
		"nodes join: a node is": {seed: 1, jobs: 10, nodes: 5, stayPut: true},
		"and gets those from":   {seed: 1, jobs: 10, nodes: 5, forgets: true},
	} {
		text := strings.Join(runFleet(t, o), "\n")
		if !strings.Contains(text, want) {
			t.Errorf("%+v finds only:\n%s", o, text)
		}
	}
}
