package job_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// subtaskRate is the rows a second that one subtask of a simulated bottleneck processes.
const subtaskRate = 1000

// A workload is a model of a job with one bottleneck.
type workload struct {
	slow       dataflow.OperatorID // count by default
	waits      bool                // it looks idle until it is overloaded
	fetches    bool                // it looks idle even then
	shared     float64             // the most rows a second at any parallelism
	hot        float64             // the share of one key
	partitions int                 // 128 by default
	fixed      bool                // it has the parallelism 1
	burst      int                 // seconds between two arrivals, as of a table's commits
	slots      int                 // 64 by default
	keyGroups  int                 // 128 by default
	bounds     fsm.Autoscale
}

// A loadSim runs the real driver and log against a workload, in steps of a second. Arrivals and speed vary by 30 %,
// and a new attempt processes nothing for 5 seconds.
type loadSim struct {
	*world
	workload
	rand                *rand.Rand
	attempt             dataflow.Attempt
	age                 int
	due, backlog, total float64
}

func newLoadSim(t *testing.T, seed uint64, load workload) *loadSim {
	load.slow, load.partitions = cmp.Or(load.slow, "count"), cmp.Or(load.partitions, 128)
	s := &loadSim{workload: load, rand: rand.New(rand.NewPCG(seed, 0)), world: &world{
		t: t, now: time.Unix(1e9, 0), machine: fsm.New(), ahead: true,
		nodes:   []job.Node{{Name: "a", Slots: cmp.Or(load.slots, 64)}},
		objects: map[dataflow.Epoch]*checkpoint.Manifest{}, placed: map[string][]dataflow.SubtaskID{},
	}}
	j := fsm.Job{Pipeline: "p", Graph: graph()}
	j.Options = fsm.Options{Autoscale: &load.bounds, Checkpoint: checkpoint.Options{Interval: 5 * time.Minute}}
	j.Graph.Operators[0].Connector.Kind = "kafka"
	if load.fixed {
		j.Graph.Operator(load.slow).Parallelism = 1
	}
	j.Plan.KeyGroups = load.keyGroups
	j, err := j.At(load.bounds.Clamp(1))
	if err != nil {
		t.Fatal(err)
	}
	s.apply(fsm.Command{Submit: &fsm.Submit{Job: j}})
	s.lead(0)
	return s
}

// run lets rows arrive at a rate, and returns each new parallelism.
func (s *loadSim) run(rate float64, d time.Duration) (rescales []int) {
	was := s.job().Parallelism()
	for range int(d.Seconds()) + s.rand.IntN(30) {
		s.now = s.now.Add(time.Second)
		s.step(job.Tick{})
		s.second(rate)
		if now := s.job().Parallelism(); now != was {
			if now < was && s.backlog > 30*rate {
				s.t.Errorf("it scaled from %d to %d with a backlog of %.0f", was, now, s.backlog)
			}
			was, rescales = now, append(rescales, now)
		}
	}
	return rescales
}

func (s *loadSim) second(rate float64) {
	noisy := func(x float64) float64 { return x * (0.7 + 0.6*s.rand.Float64()) }
	s.age++
	if s.attempt != s.d.Attempt() {
		s.attempt, s.age, s.total = s.d.Attempt(), 0, 0
	}
	s.due += noisy(rate)
	if s.age%max(1, s.burst) == 0 {
		s.backlog, s.due = s.backlog+s.due, 0
	}
	if s.age < 5 {
		return
	}
	units := 128.0
	if s.slow == "in" {
		units = float64(s.partitions)
	}
	fullest := s.hot + (1-s.hot)*math.Ceil(units/float64(s.plan.Graph.Operator(s.slow).Parallelism))/units
	capacity := noisy(min(subtaskRate/fullest, cmp.Or(s.shared, math.Inf(1))))
	read := min(s.backlog, capacity)
	s.backlog, s.total = s.backlog-read, s.total+read
	s.report(read/capacity, s.hot/fullest)
}

func (s *loadSim) report(load, hotShare float64) {
	r := control.Report{To: control.To{Attempt: s.attempt, Node: "a"}, At: s.now}
	r.Operators = make([]control.OperatorReport, 0, 3*s.plan.Chains[0].Parallelism)
	for _, c := range s.plan.Chains {
		for i := range c.Parallelism {
			for _, op := range c.Operators {
				o := control.OperatorReport{Operator: op, Subtask: dataflow.SubtaskID{Chain: c.ID, Index: i}, Working: load / 50}
				if op == "in" {
					o.Splits = (s.partitions + i) / c.Parallelism
					share := float64(o.Splits) / float64(s.partitions)
					o.Out, o.Lag = int64(s.total*share), int64(s.backlog*share)
				}
				switch {
				case op != s.slow || s.fetches:
				case s.waits:
					o.Saturated = math.Floor(load)
				default:
					o.Working, o.HotShare = load, hotShare
				}
				r.Operators = append(r.Operators, o)
			}
		}
	}
	s.step(job.Message{Message: r})
}

func (s *loadSim) history() (text string) {
	for _, h := range s.machine.Pipeline("p").Handovers {
		text += h.What + ": " + h.Text + "\n"
	}
	return text
}

// settles returns an error unless the job follows a new rate within three rescales and then stays as it is, also
// under a new leader.
func (s *loadSim) settles(rate float64) error {
	rescales := s.run(rate, 20*time.Minute)
	s.lead(0)
	later, need := s.run(rate, 10*time.Minute), rate/subtaskRate
	if p := float64(s.job().Parallelism()); len(rescales) > 3 || later != nil || s.backlog > 10*rate || p > 3*need+1 {
		return fmt.Errorf("at %.0f rows a second it rescaled to %v and later to %v, and has a backlog of %.0f:\n%s",
			rate, rescales, later, s.backlog, s.history())
	}
	return nil
}

func (s *loadSim) risesAndFalls() error {
	rate := subtaskRate * (0.3 + 0.9*s.rand.Float64())
	s.run(rate, 5*time.Minute)
	return cmp.Or(s.settles(10*rate), s.settles(rate))
}

func TestTenfoldLoadSettles(t *testing.T) {
	seeds := uint64(20)
	if testing.Short() {
		seeds = 1
	}
	for name, load := range map[string]workload{
		"computation": {},
		"calls":       {waits: true},
		"fetching":    {slow: "in", fetches: true},
		"partitions":  {slow: "in", partitions: 24},
		"commits":     {burst: 7},
	} {
		for seed := range seeds {
			if err := newLoadSim(t, seed, load).risesAndFalls(); err != nil {
				t.Errorf("%s, seed %d: %v", name, seed, err)
			}
		}
	}
}

// The negative control: a job that waits for calls oscillates if the log forgets its capacity.
func TestTenfoldLoadOscillatesWithoutMemory(t *testing.T) {
	s := newLoadSim(t, 0, workload{waits: true})
	s.tamper = func(c fsm.Command) {
		if c.Rescale != nil {
			c.Rescale.Scaling.Memory = fsm.ScalingMemory{}
		}
	}
	if s.risesAndFalls() == nil {
		t.Errorf("it has settled:\n%s", s.history())
	}
}

// A job that cannot gain stops scaling, and says why once, whoever leads.
func TestScalingLimits(t *testing.T) {
	for want, load := range map[string]workload{
		"count has a hot key":              {hot: 0.4},
		"out is a slow sink":               {slow: "out", waits: true, shared: 1200},
		"count waits for an external":      {waits: true, shared: 1200},
		"probably lack cores":              {shared: 2000},
		"source in has too few partitions": {slow: "in", partitions: 3},
		"fixed parallelism of 1":           {fixed: true},
		"too few slots":                    {slots: 3},
		"upper bound of 4":                 {bounds: fsm.Autoscale{Max: 4}},
	} {
		s := newLoadSim(t, 1, load)
		rescales := s.run(6000, 6*time.Minute)
		s.lead(0)
		rescales = append(rescales, s.run(6000, 4*time.Minute)...)
		got := s.d.Scaling()
		if len(rescales) > 1 || !strings.Contains(got.Limit, want) || strings.Count(s.history(), want) != 1 ||
			(got.Slots > 6) != (load.slots > 0) {
			t.Errorf("got %+v, want %q:\n%s", got, want, s.history())
		}
	}
}

func TestNoScaleDownWhileCatchingUp(t *testing.T) {
	s := newLoadSim(t, 1, workload{slow: "in", fetches: true, bounds: fsm.Autoscale{Min: 2, Max: 4}})
	s.backlog = 4 * subtaskRate * 20 * 60
	if got := s.run(0, 30*time.Minute); !slices.Equal(got, []int{4, 2}) {
		t.Errorf("it rescaled to %v, want each bound once", got)
	}
}

// A job stops following a load that keeps coming back.
func TestPeriodicLoad(t *testing.T) {
	s := newLoadSim(t, 1, workload{})
	for round := range 6 {
		if got := append(s.run(3000, 4*time.Minute), s.run(300, 12*time.Minute)...); round > 2 && got != nil {
			t.Fatalf("it still rescales in round %d:\n%s", round, s.history())
		}
	}
}

func TestAutoscalingAndOtherChanges(t *testing.T) {
	s := newLoadSim(t, 1, workload{bounds: fsm.Autoscale{Max: 6}})
	first, fixed := *s.job(), *s.job()
	fixed.Options.Autoscale = nil
	s.run(4000, 10*time.Minute)
	for _, tt := range []struct {
		name    string
		event   job.Event
		rate    float64
		want    int
		history string
	}{
		{"an upgrade that was planned earlier", job.Upgrade{ID: 1, Job: first}, 4000, 6, "upgraded: \n"},
		{"a lower bound", job.Rescale{ID: 2, Autoscale: &fsm.Autoscale{Max: 5}}, 3000, 5, "6 to 5: the parallelism was set"},
		{"a lost node", job.Nodes{Nodes: []job.Node{{Name: "b", Slots: 3}}}, 2000, 3, "5 to 3: the cluster has lost slots"},
		{"a number", job.Rescale{ID: 3, Parallelism: 1}, 4000, 1, "3 to 1: autoscaling was turned off"},
		{"auto again", job.Rescale{ID: 4, Autoscale: &fsm.Autoscale{Max: 1}}, 0, 1, "was set to auto:1-1"},
		{"an upgrade with a number", job.Upgrade{ID: 5, Job: fixed}, 0, 1, "upgraded: autoscaling was turned off"},
	} {
		s.step(tt.event)
		s.run(tt.rate, 3*time.Minute)
		if j := s.job(); j.Parallelism() != tt.want || j.Phase != fsm.Running || !strings.Contains(s.history(), tt.history) {
			t.Fatalf("after %s it is %s at %d, want %d:\n%s", tt.name, j.Phase, j.Parallelism(), tt.want, s.history())
		}
	}
}

func TestNewBoundsKeepTheKeyGroups(t *testing.T) {
	s := newLoadSim(t, 1, workload{keyGroups: 16, bounds: fsm.Autoscale{Max: 1}})
	s.run(0, time.Minute)
	s.step(job.Rescale{ID: 1, Autoscale: &fsm.Autoscale{Min: 2, Max: 4}})
	s.run(0, time.Minute)
	if j := s.job(); j.Parallelism() != 2 || j.Plan.KeyGroups != 16 || j.Restarts != 0 {
		t.Errorf("it has %d subtasks, %d key groups and %d restarts:\n%s", j.Parallelism(), j.Plan.KeyGroups, j.Restarts, s.history())
	}
}

func TestNewBoundsLetAQueuedJobRun(t *testing.T) {
	s := newLoadSim(t, 1, workload{bounds: fsm.Autoscale{Min: 4, Max: 6}})
	s.run(4000, 10*time.Minute)
	s.step(job.Nodes{Nodes: []job.Node{{Name: "b", Slots: 2}}})
	s.run(4000, time.Minute)
	if j := s.job(); j.Phase == fsm.Running {
		t.Fatalf("it runs with %d subtasks on 2 slots", j.Parallelism())
	}
	s.step(job.Rescale{ID: 1, Autoscale: &fsm.Autoscale{Min: 1, Max: 6}})
	s.run(4000, time.Minute)
	if j := s.job(); j.Phase != fsm.Running || j.Parallelism() != 2 {
		t.Errorf("it is %s at %d:\n%s", j.Phase, j.Parallelism(), s.history())
	}
}

// New code may be slower, which says nothing about the last scale-up.
func TestScaleUpAfterUpgrade(t *testing.T) {
	s := newLoadSim(t, 1, workload{shared: 1200})
	s.run(3000, 5*time.Minute)
	s.step(job.Upgrade{ID: 1, Job: *s.job()})
	if got := s.run(3000, 5*time.Minute); len(got) != 1 {
		t.Errorf("it rescaled to %v, want one more try:\n%s", got, s.history())
	}
}
