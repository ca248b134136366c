package autoscale

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file has the rules of the autoscaler, comparable to Flink's. At the end of each window, 30 seconds by default, a
// Scaler decides whether the job's default parallelism should change. It aims at a load of 70 % for the busiest
// subtask. For example, 2 subtasks that are 95 % busy without a backlog become ceil(2 * 0.95 / 0.7) = 3.
//
// A rescale is expensive, so the rules avoid oscillation:
//   - A scale-up needs two overloaded windows in a row. It is refused, with a reason for the user, if more subtasks
//     cannot share the bottleneck, or if the last scale-up has gained little.
//   - A scale-down needs a low load for ten windows, no backlog, and a saving of at least a quarter of the subtasks.
//     That delay doubles whenever a scale-up follows soon after a scale-down.
//   - A new parallelism is within the job's bounds, and a scale-up is limited by the key groups and the cluster's
//     slots.

// TargetLoad is the share of its time that the busiest subtask should be occupied after a rescale.
const TargetLoad = 0.7

const (
	defaultWindow = 30 * time.Second

	// Shares of a subtask's time.
	halfLoad = 0.5
	highLoad = 0.9

	// Times, in windows.
	catchUpWindows = 10   // a scale-up plans to clear the backlog in this time; twice as long is tolerated
	downWindows    = 10   // the load must be low for this long before a scale-down
	retryWindows   = 10   // after a decision that was not carried out
	memoryWindows  = 2880 // the result of a scale-up is remembered for this long: a day by default

	maxBackoff  = 4    // doublings of downWindows
	minSaving   = 0.25 // of the subtasks, for a scale-down
	minGain     = 0.25 // of the expected gain in capacity, for a scale-up to count as useful
	tolerance   = 1.05 // of the comparison of two rates
	hotKeyShare = 0.8  // of a subtask's rows; moving all its other keys away would gain little
	smallLag    = 1000 // an idle source may have this much lag, such as Kafka's transaction markers
)

// A Decision is the outcome of a window.
type Decision struct {
	To     int               // the new parallelism, or 0 if it stays
	Reason string            // why it changes, or why an overloaded job does not scale up; else ""
	Wanted int               // the parallelism that the cluster has no slots for, or 0
	Memory fsm.ScalingMemory // replaces the job's if it is rescaled
}

// A Scaler measures one attempt of a job, and decides once in each window. The first window only warms up.
type Scaler struct {
	job         *fsm.Job
	parallelism int
	window      time.Duration
	meters      []*meter
	bySubtask   map[dataflow.SubtaskID]*meter

	windowStart   time.Time // of the current window
	ignoreUntil   time.Time // windows that start earlier do not count
	wasOverloaded bool      // in the previous window
	lowSince      time.Time // since when fewer subtasks would have sufficed, or zero
	lowPeak       int       // the most subtasks that were needed since then
	keptUp        bool      // the job has coped with its load, so the last scale-up has helped
	noGain        bool      // the last scale-up was found not to have helped
}

// New returns the Scaler for an attempt of a job that has the option Autoscale.
func New(j *fsm.Job, now time.Time) *Scaler {
	s := &Scaler{
		job: j, parallelism: j.Parallelism(), window: cmp.Or(j.Options.Autoscale.Window, defaultWindow),
		bySubtask: map[dataflow.SubtaskID]*meter{}, windowStart: now,
	}
	s.ignoreUntil = now.Add(s.window)
	for _, id := range j.Plan.Subtasks() {
		m := &meter{chain: j.Plan.Chain(id.Chain)}
		m.scalable = slices.ContainsFunc(m.chain.Operators, s.isScalable)
		head := j.Graph.Operator(id.Chain)
		if head.Kind == dataflow.KindSource {
			m.source = head.Connector
		}
		m.resetWindow()
		s.meters, s.bySubtask[id] = append(s.meters, m), m
	}
	return s
}

// isScalable reports whether an operator uses the default parallelism.
func (s *Scaler) isScalable(op dataflow.OperatorID) bool {
	return s.job.Graph.Operator(op).Parallelism == 0
}

// Observe takes the report of a node, in which the operators of each subtask are adjacent.
func (s *Scaler) Observe(r control.Report) {
	for rest := r.Operators; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Subtask == rest[0].Subtask {
			n++
		}
		m := s.bySubtask[rest[0].Subtask]
		if m != nil && n == len(m.chain.Operators) {
			m.add(r.At, rest[:n])
			if r.AwaitsRound(&rest[0]) { // it waits for other jobs, which more subtasks would not change
				m.minLag = 0
			}
		}
		rest = rest[n:]
	}
}

// Disturb discards the current window, because something other than the load affects the job.
func (s *Scaler) Disturb(now time.Time) {
	if now.After(s.ignoreUntil) {
		s.ignoreUntil = now
	}
}

// Decide evaluates the window if it has ended, and starts the next one. It reports false if the window has not ended or
// does not count. fit returns the highest parallelism, up to its argument, for which the cluster has slots.
func (s *Scaler) Decide(now time.Time, fit func(int) int) (d Decision, ok bool) {
	if now.Sub(s.windowStart) < s.window {
		return d, false
	}
	r, ok := measureJob(s.meters, s.window)
	ok = ok && !s.windowStart.Before(s.ignoreUntil)
	overloaded := ok && s.overloaded(r)
	switch {
	case overloaded && s.wasOverloaded: // the first overloaded window may include time before the load rose
		d = s.scaleUp(now, r, fit)
	case overloaded || !ok || r.behind:
		s.lowSince = time.Time{}
	default:
		s.keptUp = true
		d = s.scaleDown(now, r)
	}
	if d.To != 0 {
		// A successful rescale replaces this Scaler, so the pause only delays the retry of one that failed.
		s.ignoreUntil = now.Add(retryWindows * s.window)
	}
	s.windowStart, s.wasOverloaded = now, overloaded
	for _, m := range s.meters {
		m.resetWindow()
	}
	return d, ok
}

// overloaded reports whether the arriving rows leave no reserve, or the backlog does not shrink fast enough.
func (s *Scaler) overloaded(r jobLoad) bool {
	if r.readRate == 0 { // it is idle or stuck, and its capacity is unknown
		return false
	}
	return r.busiest.load()*r.arrivalRate > highLoad*r.readRate ||
		r.behind && r.arrivalRate+s.catchUpRate(r)/2 > tolerance*r.readRate
}

// catchUpRate returns the additional rows per second that would clear the backlog within catchUpWindows.
func (s *Scaler) catchUpRate(r jobLoad) float64 { return r.lag / (catchUpWindows * s.window.Seconds()) }

func (s *Scaler) scaleUp(now time.Time, r jobLoad, fit func(int) int) Decision {
	slow, load := r.busiest, r.busiest.load()
	op, waits := slow.slowestOperator(), slow.waited > slow.loaded/2
	// The job is behind although no subtask is busy. Fetching does not count as busy time, so a source is the limit.
	if r.behind && load < halfLoad {
		slow, op, waits = r.furthestBehind, r.furthestBehind.chain.ID, true
	}
	// factor is how many times its present rows the job should be able to process.
	factor := r.arrivalRate / r.readRate / TargetLoad
	if r.behind {
		load, factor = 1, max(factor, (r.arrivalRate+s.catchUpRate(r))/r.readRate)
	} else if !r.lagKnown { // nothing tells how much more there is to read
		factor = 2
	}
	capacity := r.readRate / load
	why := cmp.Or(s.whyIndivisible(r, slow, op), s.whyIneffective(now, capacity, op, waits))
	if why != "" {
		return Decision{Reason: why}
	}
	wanted := max(s.neededParallelism(r, factor), s.chainParallelism(r, slow.chain, load*factor))
	wanted = min(s.job.Options.Autoscale.Clamp(wanted), s.job.Plan.KeyGroups)
	if wanted <= s.parallelism {
		return Decision{Reason: fmt.Sprintf("%s is overloaded at the upper bound of %d subtasks", op, s.parallelism)}
	}
	to := fit(wanted)
	// A factor just above 1 gives the lowest parallelism that relieves the bottleneck at all.
	if to < min(wanted, s.chainParallelism(r, slow.chain, 1.01)) {
		return Decision{Wanted: wanted, Reason: fmt.Sprintf(
			"%s is overloaded, and the cluster has too few slots: add task managers", op)}
	}
	was := s.job.Scaling
	memory := fsm.ScalingMemory{Up: now.UnixMicro(), From: s.parallelism, Capacity: capacity, Waited: waits}
	if was.Down == 0 {
		memory.Backoff = was.Backoff
	} else if now.Sub(time.UnixMicro(was.Down)) < 4*s.downDelay() { // the last scale-down came too early
		memory.Backoff = min(was.Backoff+1, maxBackoff)
	}
	return Decision{To: to, Memory: memory, Reason: fmt.Sprintf(
		"%s limits the job to %.0f rows a second, %.0f arrive, and the backlog is %.0f",
		op, capacity, r.arrivalRate, r.lag)}
}

// whyIndivisible says why more subtasks cannot share the work of a bottleneck, or returns "".
func (s *Scaler) whyIndivisible(r jobLoad, slow *meter, op dataflow.OperatorID) string {
	unused := func(m *meter) bool { return m.chain == slow.chain && m.last.splits == 0 && m.last.rows == 0 }
	partitions := r.partitions[slow.chain]
	switch {
	case !s.isScalable(op):
		return fmt.Sprintf("%s is the bottleneck, and has a fixed parallelism of %d", op, slow.chain.Parallelism)
	case slow.last.hotShare >= hotKeyShare:
		return fmt.Sprintf("%s has a hot key, which more subtasks cannot share: weir why names it", slow.chain.ID)
	case partitions > 0 && partitions <= s.parallelism, slow.last.splits == 1 && slices.ContainsFunc(s.meters, unused):
		return fmt.Sprintf("source %s has too few partitions for more subtasks to share its rows", slow.chain.ID)
	}
	return ""
}

// whyIneffective says why the last scale-up has not raised the job's capacity. It returns "" if it has, or if the
// comparison no longer means anything.
func (s *Scaler) whyIneffective(now time.Time, capacity float64, op dataflow.OperatorID, waits bool) string {
	was := s.job.Scaling
	if s.keptUp || was.Upgraded || was.Down != 0 || !s.remembersScaleUp(now) || s.parallelism <= was.From {
		return ""
	}
	least := minGain * (float64(s.parallelism)/float64(was.From) - 1)
	if s.noGain { // noise must not overturn the verdict
		least *= 2
	}
	s.noGain = capacity/was.Capacity-1 < least
	cause := "%s is still busy, so the task managers probably lack cores"
	switch kind := s.job.Graph.Operator(op).Kind; {
	case !s.noGain:
		return ""
	case waits && kind == dataflow.KindSink:
		cause = "%s is a slow sink, whose destination takes no more rows"
	case waits:
		cause = "%s waits for an external system that answers no faster"
	}
	return fmt.Sprintf("scaling from %d to %d has gained little: "+cause, was.From, s.parallelism, op)
}

func (s *Scaler) scaleDown(now time.Time, r jobLoad) Decision {
	needed, memory := s.neededParallelism(r, 1/TargetLoad), s.job.Scaling
	// A job that waits for an external system looks idle, so the capacity that was measured under overload sets a
	// floor.
	if memory.Waited && s.remembersScaleUp(now) {
		needed = max(needed, roundUp(r.arrivalRate/memory.Capacity*float64(memory.From)/TargetLoad))
	}
	needed = s.job.Options.Autoscale.Clamp(needed)
	switch {
	case float64(needed) > (1-minSaving)*float64(s.parallelism),
		r.lag > max(smallLag, r.readRate*s.window.Seconds()): // a backlog has just appeared
		s.lowSince = time.Time{}
		return Decision{}
	case s.lowSince.IsZero(): // this window may include the time before the load fell
		s.lowSince, s.lowPeak = now, 0
		return Decision{}
	}
	s.lowPeak = max(s.lowPeak, needed)
	if now.Sub(s.lowSince) < s.downDelay() {
		return Decision{}
	}
	memory.Down = now.UnixMicro()
	return Decision{To: s.lowPeak, Memory: memory, Reason: fmt.Sprintf(
		"the load has been low for %v, %.0f rows a second arrive, and the busiest subtask is %.0f %% busy",
		s.downDelay(), r.arrivalRate, 100*r.busiest.load())}
}

// downDelay returns how long the load must be low before a scale-down.
func (s *Scaler) downDelay() time.Duration { return downWindows * s.window << s.job.Scaling.Backoff }

func (s *Scaler) remembersScaleUp(now time.Time) bool {
	return s.job.Scaling.From > 0 && now.Sub(time.UnixMicro(s.job.Scaling.Up)) < memoryWindows*s.window
}

// neededParallelism returns the parallelism at which every chain could process factor times its rows.
func (s *Scaler) neededParallelism(r jobLoad, factor float64) (n int) {
	for _, m := range s.meters {
		if m.scalable {
			n = max(n, s.chainParallelism(r, m.chain, m.load()*factor))
		}
	}
	return n
}

// chainParallelism returns the parallelism that divides the work of a chain's fullest subtask by a factor, as far as
// that is possible. Partitions and key groups cannot be split: 12 partitions on 6 subtasks need 12 subtasks for any
// factor above 1.
func (s *Scaler) chainParallelism(r jobLoad, c *dataflow.Chain, factor float64) int {
	units := float64(r.partitions[c])
	if c.Keyed {
		units = float64(s.job.Plan.KeyGroups)
	}
	if units == 0 || factor == 0 {
		return roundUp(float64(s.parallelism) * factor)
	}
	each := math.Ceil(units / float64(s.parallelism))
	return roundUp(units / max(1, math.Floor(each/factor)))
}

func roundUp(subtasks float64) int { return int(math.Ceil(min(subtasks, dataflow.MaxKeyGroups))) }
