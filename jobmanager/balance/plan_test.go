package balance

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// nodesOf returns one node with 6 slots for each letter.
func nodesOf(names string) (all []Node) {
	for _, name := range names {
		all = append(all, Node{Name: string(name), Slots: 6})
	}
	return all
}

// on returns a job with one slot of some load for each letter.
func on(name, nodes string, load float64) Job {
	j := Job{Name: name, Parts: map[string]Part{}}
	for _, n := range nodes {
		p := j.Parts[string(n)]
		j.Parts[string(n)] = Part{p.Slots + 1, p.Load + load}
	}
	return j
}

func many(n int, nodes string, load float64) (all []Job) {
	for i := range n {
		all = append(all, on(fmt.Sprint(nodes, i), nodes, load))
	}
	return all
}

func apply(jobs []Job, moves []Move) []Job {
	jobs = slices.Clone(jobs)
	for _, m := range moves {
		jobs[slices.IndexFunc(jobs, func(j Job) bool { return j.Name == m.Job })].Parts = m.Parts
	}
	return jobs
}

func slotsByNode(nodes []Node, jobs []Job) string {
	var counts []string
	for _, n := range nodes {
		sum := 0
		for _, j := range jobs {
			sum += j.Parts[n.Name].Slots
		}
		counts = append(counts, fmt.Sprint(sum))
	}
	return strings.Join(counts, " ")
}

func TestPlan(t *testing.T) {
	with := func(j Job, change func(*Job)) Job { change(&j); return j }
	stays := func(j *Job) { j.Stays = true }
	for _, tt := range []struct {
		name  string
		nodes []Node
		jobs  []Job
		slots string
		moves int
	}{
		{"two join one", nodesOf("abc"), many(12, "a", SlotLoad), "4 4 4", 8},
		{"one job has nowhere better to go", nodesOf("ab"), many(1, "a", 1), "1 0", 0},
		{"one more is as even as it gets", nodesOf("ab"), append(many(2, "a", 1), many(1, "b", 1)...), "2 1", 0},
		{"load counts, not jobs", nodesOf("ab"), append(many(10, "a", 0.1), on("big", "b", 1)), "10 1", 0},
		{"within the tolerance", nodesOf("ab"), append(many(54, "a", 0.1), many(46, "b", 0.1)...), "54 46", 0},
		{"beyond it", nodesOf("ab"), append(many(57, "a", 0.125), many(45, "b", 0.125)...), "56 46", 1},
		{"slots are the size of a node", []Node{{"a", 2, 1}, {"b", 6, 1}}, many(8, "a", 1), "2 6", 6},
		{"a swap", nodesOf("ab"), append(many(3, "a", 1), many(3, "b", 0.6)...), "3 3", 2},
		{"a wide job spreads in one move", nodesOf("abc"), many(1, "aaaaaa", SlotLoad), "2 2 2", 1},
		{"but not beyond the slots", []Node{{"a", 6, 1}, {"b", 1, 1}}, many(1, "aaaaaa", 1), "5 1", 1},
		{"the odd slots of wide jobs", nodesOf("abc"), many(3, "aabb", 1), "4 4 4", 3},
		{"pinned jobs are load", nodesOf("ab"), append(many(2, "a", 1), with(on("x", "a", 2), stays)), "1 2", 2},
		{"a pinned job is not spread", nodesOf("ab"), []Job{with(on("x", "aa", 1), stays)}, "2 0", 0},
		{"an avoided node", nodesOf("ab"), []Job{with(on("x", "aa", 1), func(j *Job) { j.Avoid = []string{"b"} })}, "2 0", 0},
		{"a job that is leaving a drained node", nodesOf("ab"), many(1, "aaz", 1), "2 0", 0},
	} {
		moves := Plan(tt.nodes, tt.jobs)
		got := slotsByNode(tt.nodes, apply(tt.jobs, moves))
		if got != tt.slots || len(moves) != tt.moves {
			t.Errorf("%s: %d moves give %s, want %d and %s", tt.name, len(moves), got, tt.moves, tt.slots)
		}
	}
}

func TestSmallStateMovesFirst(t *testing.T) {
	jobs := many(2, "a", 1)
	jobs[0].StateBytes = 10 << 30
	moves := Plan(nodesOf("ab"), jobs)
	if len(moves) != 1 || moves[0].Job != jobs[1].Name {
		t.Errorf("got %+v", moves)
	}
}

// Whatever the cluster, a plan keeps each job whole, within its nodes' slots and no less even. It leaves its input alone,
// and a second plan finds nothing to undo.
func TestPlansOfRandomClusters(t *testing.T) {
	squares := func(j Job) (slots, sum int) {
		for _, p := range j.Parts {
			slots, sum = slots+p.Slots, sum+p.Slots*p.Slots
		}
		return slots, sum
	}
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		nodes := nodesOf("abcdefgh"[:2+r.IntN(7)])
		for i := range nodes {
			nodes[i].Slots = 4 + r.IntN(8)
		}
		var jobs []Job
		for i := range r.IntN(40) {
			names := ""
			for range 1 + r.IntN(4) {
				names += nodes[r.IntN(1+r.IntN(len(nodes)))].Name
			}
			j := on(fmt.Sprint(i), names, SlotLoad+r.ExpFloat64()/4)
			j.Stays, j.Avoid = r.IntN(10) == 0, []string{nodes[r.IntN(len(nodes))].Name}[:r.IntN(2)]
			jobs = append(jobs, j)
		}
		given := fmt.Sprint(jobs)
		after := apply(jobs, Plan(nodes, jobs))
		if fmt.Sprint(jobs) != given {
			t.Fatalf("seed %d: Plan has changed its input", seed)
		}
		for i, j := range after {
			slots, sum := squares(j)
			slotsBefore, sumBefore := squares(jobs[i])
			if slots != slotsBefore || sum > sumBefore || j.Stays && !maps.Equal(j.Parts, jobs[i].Parts) {
				t.Fatalf("seed %d: %v became %v", seed, jobs[i], j)
			}
			for _, n := range nodes {
				got, had := j.Parts[n.Name].Slots, jobs[i].Parts[n.Name].Slots
				if got > n.Slots || got > had && slices.Contains(j.Avoid, n.Name) {
					t.Fatalf("seed %d: %v has too much on %v", seed, j, n)
				}
			}
		}
		again := Plan(nodes, after)
		if len(again) > 0 {
			t.Fatalf("seed %d: a second plan moves %+v", seed, again)
		}
	}
}

// Five equal jobs on two nodes are always out of tolerance. Noise must not send the odd one back and forth.
func TestNoiseMovesNothing(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for range 1000 {
		jobs := append(many(3, "a", 0), many(2, "b", 0)...)
		for _, j := range jobs {
			for name := range j.Parts {
				j.Parts[name] = Part{1, 0.93 + 0.14*r.Float64()}
			}
		}
		moves := Plan(nodesOf("ab"), jobs)
		if len(moves) > 0 {
			t.Fatalf("%v moves %+v", jobs, moves)
		}
	}
}

func TestAMoveWaitsUntilTheImbalanceHasLasted(t *testing.T) {
	var b Balancer
	start := time.Unix(0, 0)
	due := func(seconds int, jobs []Job) time.Duration {
		all := b.Schedule(start.Add(time.Duration(seconds)*time.Second), nodesOf("ab"), jobs)
		if len(all) == 0 {
			return -1
		}
		return all[0].At.Sub(start)
	}
	large := many(2, "a", 1)
	large[0].StateBytes, large[1].StateBytes = 3000<<20, 3000<<20
	got := fmt.Sprint(due(0, many(2, "a", 1)), due(10, many(2, "a", 1)), due(11, large), due(12, nil),
		due(20, many(2, "a", 1)), due(21, many(1, "aa", 1)))
	const want = "30s 30s 10m30s -1ns 50s 21s"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMeter(t *testing.T) {
	var m Meter
	one, two := dataflow.SubtaskID{Chain: "a"}, dataflow.SubtaskID{Chain: "b"}
	now := time.Unix(0, 0)
	observe := func(seconds int, busy float64) float64 {
		for range seconds {
			now = now.Add(time.Second)
			reports := []control.OperatorReport{{Subtask: one, Busy: busy}, {Subtask: one, Busy: busy}, {Subtask: two, Busy: 0.1}}
			m.Observe(control.Report{Operators: reports}, now)
		}
		return m.Part([]dataflow.SubtaskID{one, two}, 1).Load - SlotLoad
	}
	for _, tt := range []struct {
		seconds    int
		busy, want float64
	}{{1, 0.2, 0.3}, {600, 0.2, 0.3}, {2, 1, 0.33}, {600, 1, 1.1}} {
		got := observe(tt.seconds, tt.busy)
		if math.Abs(got-tt.want) > 0.01 {
			t.Errorf("after %d s at %.1f the load is %.3f, want %.2f", tt.seconds, tt.busy, got, tt.want)
		}
	}
}

// Nodes that were filled with the largest slots slow down, so that one slot is almost half of their share.
func TestSlowNodesWithLargeSlots(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		var nodes []Node
		var jobs []Job
		for i := range 30 {
			nodes = append(nodes, Node{Name: string(rune('A' + i)), Slots: 6})
		}
		for i := range 420 {
			jobs = append(jobs, on(fmt.Sprint(i), nodes[6+i%24].Name, SlotLoad+min(0.4, r.ExpFloat64()/10)))
		}
		jobs = apply(jobs, Plan(nodes, jobs))
		for i := range nodes[:3] {
			nodes[i].Slowdown = 2.5
			for _, j := range jobs {
				if p, ok := j.Parts[nodes[i].Name]; ok {
					j.Parts[nodes[i].Name] = Part{1, SlotLoad + 2.5*(p.Load-SlotLoad)}
				}
			}
		}
		for range 3 { // the mean falls as work leaves the slow nodes
			jobs = apply(jobs, Plan(nodes, jobs))
		}
		for i, n := range Loads(nodes, jobs) {
			if math.Abs(n.Load/n.Share-1) > 0.15 {
				t.Errorf("seed %d: node %d has %+v", seed, i, n)
			}
		}
	}
}
