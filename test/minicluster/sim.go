package minicluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// Stats count what a run met.
type Stats struct {
	Steps, Records               int
	Epochs, Completed, Aborted   int
	WorkerKills, ManagerKills    int
	Deposed, TakenOver, Zombies  int // leaders that lived on; attempts that outlived theirs; workers that ran what was lost
	StoreFaults, Attempts, Swept int
	Requests, Stops, EndedEarly  int // savepoints asked for, and stopped with; runs whose job ended among faults

	// Of runs with a user: jobs submitted, with a checkpoint to start from, with one of
	// another pipeline; submissions refused, jobs cancelled, suspended and rescaled,
	// savepoints disposed of.
	Submits, Restores, Adoptions, Refused, Cancels, Suspends, Rescales, Disposed int

	HeadStarts, RanAhead int // nodes on which one was confirmed; subtasks that ran before that
	Heirs, Stayed        int // of these, those that went on with a runner; that took rows before their store had come
	Moved                int // subtasks that another worker took over within their attempt
	Followed             int // later checkpoints that they were given

	Mended, WentOn int // nodes on which a region was opened again; on which other subtasks ran meanwhile
	Spanned        int // of the first, those that have only a part of it, in a job of several

	// Disasters: logs that were lost or replaced by older copies, and clusters that ran on beside their
	// successor; pipelines that were taken from the store, and writes that a former owner was refused.
	LostLogs, OlderLogs, Rivals, Inherited, Fenced int

	// Skipped checkpoints, long idle periods, and pipelines that were taken from an idle job.
	Skipped, Years, TakenIdle int

	Waited int // jobs rescaled, and savepoints taken, while nothing ran

	// Damaged checkpoints, those passed over; jobs that failed for that or for too many restarts.
	Damaged, FellBack, Failed int

	Stalled int // handovers that skipped a stalled checkpoint

	Balanced int // moves that package balance has planned
}

// A Failure is what a run of a seed found.
type Failure struct {
	Seed  uint64
	Step  int
	What  string
	Trace []string // the last events, oldest first; nil unless asked for
}

// Error names the seed and how to see it again.
func (f *Failure) Error() string {
	text := fmt.Sprintf("seed %d, step %d: %s", f.Seed, f.Step, f.What)
	if len(f.Trace) > 0 {
		text += "\nlast events:\n  " + strings.Join(f.Trace, "\n  ")
	}
	return text
}

// sim is one run.
type sim struct {
	seed   uint64
	r      *rand.Rand
	ctx    context.Context
	now    int64 // µs
	step   int
	calm   int // the step at which faults stop
	faults bool
	shape  shape
	stats  Stats
	fail   *Failure

	mem    *objstore.Mem
	store  *objstore.Faulty
	odds   map[objstore.Fault]float64
	log    *raftLog // of the newest cluster
	input  *input
	tables map[string]*table // by pipeline
	broker *broker
	check  *checker
	uuids  int
	starts int   // processes
	puts   int   // objects written
	lull   *lull // nil without Options.Idle
	older  int   // see Options.Older

	zombieAt int64 // when a worker was lost that lived on

	jm        *manager // that leads; nil while there is none
	jmAt      int64
	former    []*manager // that led, and do not know better
	rivals    []*manager // that lead the clusters before the newest
	workers   []*worker
	pipes     map[pipeID]*pipe
	alarms    []alarm
	asked     map[int]int // questions to answers
	downTill  int64       // when the sinks are back
	storeTill int64       // when the object store is; 0: it is
	user      user
	damaged   map[string]bool // checkpoints whose state no worker can read

	choices []choice
	without Cure
	eager   bool
	unrest  int
	long    int
	drowsy  bool
	brittle bool
	tracing int // events kept; 0: none
	trace   []string

	swept map[string]*checkpoint.Manifest // the manifests that sweeps have decoded
}

// Options configures a run.
type Options struct {
	Seed  uint64
	Trace int // how many events a failure's trace holds at least; none

	// Eager lets retention keep one epoch and the sweep wait for nothing, and five
	// epochs be unfinished.
	Eager bool

	// User lets a user submit jobs and stop them, as a third of the seeds have it anyway.
	User bool

	// Hurry is how many times as often as usual that user wants something; 1.
	Hurry int

	// Fickle lets that user cancel jobs as soon as they have a checkpoint, and go on from it.
	Fickle bool

	// Unrest makes several workers, and is how many times as often as usual they are cut off or
	// asleep, and job managers deposed; 0: as the seed says.
	Unrest int

	// Loss is how many control messages of a thousand are lost, and how many come twice; 0:
	// as the seed says.
	Loss int

	// Peace lets nobody be killed, cut off, asleep or deposed, which cures much.
	Peace bool

	// Long is how many times as long as usual workers are cut off and sinks do not answer, and
	// how many times as often a worker is cut off whose output waits for its commit; 1.
	Long int

	// Drowsy lets workers fall asleep, and disasters strike, when sinks are about to start.
	Drowsy bool

	// Restless hands the job over to another plan again and again, as every fourth seed does anyway.
	Restless bool

	// Moving hands a job of real actors over again and again, with little else going wrong, so that their runners
	// move with the key groups that stay. Every 23rd seed does anyway, unless other options say what it is for.
	Moving bool

	// Brittle gives the job regions, and lets subtasks fail often, as every fifth seed does anyway.
	Brittle bool

	// Disasters lose the log, replace it with older copies, and start second clusters. There is no user then.
	// Every seventh seed has them anyway, unless other options say what it is for.
	Disasters bool

	// Idle gives the input a pause of a year, as idle.go says. There is no user then. Every ninth seed has one anyway,
	// unless other options say what it is for.
	Idle bool

	// Older makes one in so many workers a release that knows no probes. 0: none, or one in two for every 13th seed.
	Older int

	// Without takes a cure away that the drivers have: see Cures.
	Without Cure
}

// A Cure names something that a driver does because a simulation found what
// happens without it.
type Cure string

// The cures.
const (
	TriggerTellsComplete Cure = "trigger-tells-complete" // a lost Complete: handles are committed twice
	TriggerStarts        Cure = "trigger-starts"         // a lost Start: the attempt never runs
	StartOnce            Cure = "start-once"             // a doubled Start: writers fence what they prepared
	FailedAgain          Cure = "failed-again"           // a lost Failed: the attempt hangs for ever
	EndedAgain           Cure = "ended-again"            // a lost Ended: the job never finishes
	LateDeploy           Cure = "late-deploy"            // a doubled Deploy: an attempt that is over comes back
	CancelGoesOn         Cure = "cancel-goes-on"         // a job comes back whose job manager died while it was cancelled
	ResumedStays         Cure = "resumed-stays"          // a cancelled job gives up what it resumed and had not committed
	SavepointsStay       Cure = "savepoints-stay"        // retention gives up what the user wants to keep
	OwnNumbers           Cure = "own-numbers"            // sinks of a restored savepoint are asked about the copy's epoch
	CutToPart            Cure = "cut-to-part"            // a file shared by a rescale brings old rows of others
	OwnIDs               Cure = "own-ids"                // a sink that was asleep fences its successor
	LostGoes             Cure = "lost-goes"              // nobody misses a worker that is silent
	LeaseEnds            Cure = "lease-ends"             // a worker without a job manager goes on for ever
	OneLease             Cure = "one-lease"              // a lease off by one: a worker goes on for two
	TermFence            Cure = "term-fence"             // the log takes what a former job manager proposes
	HandoverWaits        Cure = "handover-waits"         // the next attempt starts before the last checkpoint of the one before is complete
	MovedWaits           Cure = "moved-waits"            // key groups that move take rows before their newest state has come
	SinksWait            Cure = "sinks-wait"             // sinks of a head start begin before the last checkpoint is committed
	WholeRegion          Cure = "whole-region"           // a subtask restarts without those that it exchanges rows with
	RegionWaits          Cure = "region-waits"           // a region that restarts begins before its checkpoint is committed
	RegionTells          Cure = "region-tells"           // no job manager hears that a region is still closed
	CommitWaits          Cure = "commit-waits"           // sinks commit an epoch that the journal lacks
	FinishWaits          Cure = "finish-waits"           // sinks forget a transaction that a recovery commits again
	DeployWaits          Cure = "deploy-waits"           // an attempt is deployed that the journal lacks
	StartWaits           Cure = "start-waits"            // rows start to flow in a cluster that has lost the pipeline
	SweepWaits           Cure = "sweep-waits"            // objects are deleted that the journal keeps
	EpochsSkipped        Cure = "epochs-skipped"         // a new owner uses the epochs that the old one had opened
	OwnerFenced          Cure = "owner-fenced"           // a cluster commits after another has taken over
	ChangesTold          Cure = "changes-told"           // a checkpoint is skipped although a subtask has changed
	FreshAnswers         Cure = "fresh-answers"          // the answer to an earlier probe counts for a later one
	ProbeTellsFinished   Cure = "probe-tells-finished"   // a lost Finished: an idle writer keeps its transaction
	OlderUnprobed        Cure = "older-unprobed"         // a worker gets a probe that it does not know
	FinishWithheld       Cure = "finish-withheld"        // writers hear of a finished epoch before the next entry has it
	WriteWaits           Cure = "write-waits"            // an idle job wakes without reading its journal
	FencersHeld          Cure = "fencers-held"           // its writers do not wait for that
	IdleSwept            Cure = "idle-swept"             // an idle job keeps its last expired checkpoints
)

// Cures returns every cure.
func Cures() []Cure {
	return []Cure{TriggerTellsComplete, TriggerStarts, StartOnce, FailedAgain, EndedAgain, LateDeploy, CutToPart, CancelGoesOn, ResumedStays, SavepointsStay, OwnNumbers,
		OwnIDs, LostGoes, LeaseEnds, OneLease, TermFence, HandoverWaits, MovedWaits, SinksWait, WholeRegion, RegionWaits, RegionTells,
		CommitWaits, FinishWaits, DeployWaits, StartWaits, SweepWaits, EpochsSkipped, OwnerFenced,
		ChangesTold, FreshAnswers, ProbeTellsFinished, OlderUnprobed, FinishWithheld, WriteWaits, FencersHeld, IdleSwept}
}

// never is the odds of what does not happen: one in so many steps.
const never = 1 << 40

// Run runs one seed to its end. An error is a *Failure.
func Run(o Options) (Stats, error) {
	seed := o.Seed
	s := &sim{seed: seed, r: rand.New(rand.NewPCG(seed, 0x5eed)), ctx: context.Background(), tracing: o.Trace, without: o.Without, eager: o.Eager, drowsy: o.Drowsy, now: 1_000_000, log: new(raftLog)}
	s.shape = drawShape(s.r)
	moving := o.Moving || seed%23 == 0 && o == Options{Seed: seed, Trace: o.Trace}
	if moving {
		s.shape.move(s.r)
	}
	if s.brittle = o.Brittle || seed%5 == 0 && !moving; s.brittle {
		s.shape.slice(2 + s.r.IntN(2))
	}
	s.shape.retain, s.shape.lease = 2, leaseMax
	s.shape.restless = s.shape.restless || o.Restless
	s.user = newUser(s, o.User)
	disasters := o.Disasters || seed%7 == 0 && o == Options{Seed: seed, Trace: o.Trace}
	idle := o.Idle || seed%9 == 0 && o == Options{Seed: seed, Trace: o.Trace}
	s.older = o.Older
	if seed%13 == 0 && !idle {
		s.older = cmp.Or(o.Older, 2)
	}
	if disasters || idle {
		s.user.on, s.shape.drain, s.shape.restarts, s.shape.together = false, false, 0, false
	}
	s.user.every, s.user.fickle = userEvery/max(o.Hurry, 1), o.Fickle
	s.shape.loss = cmp.Or(o.Loss, s.shape.loss)
	if s.long = max(1, o.Long); o.Peace {
		s.shape.killWorker, s.shape.killJM = never, never
	}
	if s.unrest = max(1, o.Unrest); o.Unrest > 0 && s.shape.workers == 1 {
		s.shape.workers, s.shape.slots, s.shape.together = 2, 3, false
	}
	if s.eager {
		s.shape.retain, s.shape.lease, s.shape.unfinished = 1, 0, 5
	}
	s.mem = objstore.NewMem(func() time.Time { return clock(s.now) })
	s.odds = s.shape.odds()
	s.store = objstore.NewFaulty(watched{s.mem, s}, objstore.FaultyOptions{
		Rand: rand.New(rand.NewPCG(seed, 0xfa017)), Odds: s.odds,
		OnFault: func(call int64, op, key string, f objstore.Fault) {
			s.stats.StoreFaults++
			s.tracef("object store: %s %s: %s", op, key, f)
		},
	})
	s.input = &input{splits: make([][]uint64, s.shape.splits), left: s.shape.records}
	s.tables, s.broker, s.asked = map[string]*table{}, &broker{s: s}, map[int]int{}
	s.damaged = map[string]bool{}
	s.check = newChecker(s)
	if disasters {
		s.check.observer = newObserver(s.check)
	}
	s.pipes = map[pipeID]*pipe{}
	s.calm = 1000 + s.r.IntN(2500)
	if s.shape.restless { // a handover takes many steps
		s.calm, s.shape.killWorker, s.shape.killJM = 2*s.calm, max(s.shape.killWorker, 1000), max(s.shape.killJM, 1000)
	}
	if moving {
		s.calm *= 3
	}
	if idle {
		s.lull = &lull{from: s.calm - s.r.IntN(s.calm*3/4), manifests: map[dataflow.Epoch]string{}}
		s.shape.interval = max(s.shape.interval, 500*time.Microsecond) // or probes would be most of the run
	}
	s.faults = true
	for range s.shape.workers {
		s.workers = append(s.workers, s.newWorker(s.log))
	}
	s.guard(s.elect)
	for _, w := range s.workers {
		if s.jm != nil {
			s.join(w)
		}
	}
	s.loop()
	s.stats.Steps, s.stats.Records = s.step, s.input.total()
	if s.fail != nil {
		s.fail.Trace = s.trace
		return s.stats, s.fail
	}
	return s.stats, nil
}

// violate notes the first thing that must not be.
func (s *sim) violate(format string, args ...any) {
	if s.fail == nil {
		s.fail = &Failure{Seed: s.seed, Step: s.step, What: fmt.Sprintf(format, args...)}
		s.tracef("VIOLATION %s", s.fail.What)
	}
}

func (s *sim) tracef(format string, args ...any) {
	if s.tracing == 0 {
		return
	}
	if len(s.trace) >= 2*s.tracing {
		s.trace = append(s.trace[:0], s.trace[len(s.trace)-s.tracing:]...)
	}
	s.trace = append(s.trace, fmt.Sprintf("%5d %8dµs ", s.step, s.now-1_000_000)+fmt.Sprintf(format, args...))
}

// chance is one in n while faults are on.
func (s *sim) chance(n int) bool { return s.faults && s.r.IntN(n) == 0 }

// carry takes a message through its encoding, in runs where the job manager and
// the worker are two processes.
func (s *sim) carry(m control.Message) control.Message {
	if !s.shape.wire {
		return m
	}
	b, err := control.Encode(m)
	if err == nil {
		m, err = control.Decode(b)
	}
	if err != nil {
		s.violate("control message: %v", err)
	}
	return m
}

// shape is what a seed says of the job and its surroundings.
type shape struct {
	splits, records, keys int
	groups                int
	slices                int     // regions that the input has; 0: one
	par                   [3]int  // source, counter, sinks; 0: drawn anew for each plan
	job                   spi.Job // the actors of a user; nil: the counter
	split                 bool    // the sinks are chains of their own
	two                   bool    // a second source reads the last split
	early                 bool    // which ends after its first records
	hasty                 bool    // the input comes at once, so that faults meet the end
	drain                 bool    // the job is drained when the faults are over
	rescale               bool
	restless              bool // it is handed over often
	plain                 bool // no attempt has a head start
	solo                  bool // the second source cannot be read by two attempts at a time
	wire                  bool
	workers, slots        int
	together              bool // a job manager takes the workers with it, as in one process
	loss                  int  // control messages lost, per thousand
	storeFaults           float64
	killWorker, killJM    int // one in n steps
	interval              time.Duration
	restarts              int   // max_restarts
	retain, unfinished    int   // epochs kept; complete ones that may be unfinished, 0: the default
	lease                 int64 // µs; a sweep leaves alone what is younger than two
	speed                 [kinds]int
}

func drawShape(r *rand.Rand) shape {
	sh := shape{splits: 1 + r.IntN(4), records: 80 + r.IntN(420), keys: 1 + r.IntN(12), groups: 4 + r.IntN(12),
		split: r.IntN(3) == 0, rescale: r.IntN(2) == 0, wire: r.IntN(4) == 0}
	for i := range sh.par {
		sh.par[i] = 1 + r.IntN(3)
	}
	if sh.splits > 1 {
		sh.two, sh.early = r.IntN(3) == 0, r.IntN(2) == 0
	}
	sh.early = sh.early && sh.two
	if r.IntN(3) == 0 && !sh.two {
		job, err := buildActors()
		if err != nil {
			panic(err)
		}
		sh.job = job
	}
	sh.workers, sh.slots = 1, 9
	if r.IntN(2) == 0 {
		sh.workers, sh.slots = 2+r.IntN(2), 2+r.IntN(2)
	}
	sh.together = sh.workers == 1 && r.IntN(3) == 0
	sh.hasty, sh.drain = r.IntN(3) == 0, r.IntN(8) == 0
	sh.loss = []int{0, 0, 20, 80}[r.IntN(4)]
	sh.storeFaults = []float64{0, 0.02, 0.1}[r.IntN(3)]
	sh.killWorker = []int{150, 500, 2000}[r.IntN(3)]
	sh.killJM = []int{150, 500, 2000}[r.IntN(3)]
	sh.interval = []time.Duration{100, 500, 2000}[r.IntN(3)] * time.Microsecond
	sh.restless, sh.plain, sh.solo = r.IntN(4) == 0, r.IntN(5) == 0, r.IntN(2) == 0
	for i := range sh.speed {
		if sh.speed[i] = 1; i < int(doUser) {
			sh.speed[i] = []int{1, 4, 16}[r.IntN(3)]
		}
	}
	return sh
}

// move makes it a shape for Options.Moving.
func (sh *shape) move(r *rand.Rand) {
	job, err := buildActors()
	if err != nil {
		panic(err)
	}
	sh.job, sh.two, sh.early, sh.hasty, sh.drain, sh.plain = job, false, false, false, false, false
	sh.restless, sh.rescale, sh.records, sh.keys = true, true, 3*sh.records, 6+r.IntN(30)
	sh.killWorker, sh.killJM, sh.loss, sh.storeFaults = 8000, 8000, sh.loss/8, sh.storeFaults/8
}

func (sh *shape) odds() map[objstore.Fault]float64 {
	f := sh.storeFaults
	if f == 0 {
		return map[objstore.Fault]float64{}
	}
	return map[objstore.Fault]float64{
		objstore.LostBefore: f / 2, objstore.LostAfter: f / 2, objstore.Late: f / 2, objstore.Conflict: f / 2, objstore.Throttle: f,
		objstore.Truncate: f / 2, objstore.TruncateSilently: f / 2, objstore.ShortPage: 0.1,
	}
}

func (sh *shape) options() fsm.Options {
	// The lease makes the job temporary unless it has RetainOnCancel, so that a cancel drops checkpoints.
	return fsm.Options{Lease: time.Hour, MaxRestarts: sh.restarts, Checkpoint: checkpoint.Options{MaxUnfinished: sh.unfinished, Interval: sh.interval, Timeout: 12 * time.Millisecond, RepeatCommit: 3 * time.Millisecond}}
}

const firstSource, secondSource dataflow.OperatorID = "in", "more"

// sourceOf returns the source that reads a split.
func (sh *shape) sourceOf(split int) dataflow.OperatorID {
	if sh.two && split == sh.splits-1 {
		return secondSource
	}
	return firstSource
}

// plan makes the job's plan; with rescale each has its own parallelism.
func (sh *shape) plan(s *sim) dataflow.Plan {
	par := sh.par
	if sh.rescale && (sh.slices == 0 || s.r.IntN(3) == 0) {
		for i := range par {
			par[i] = 1 + s.r.IntN(3)
		}
	}
	return sh.planOf(par)
}

// planOf makes the job's plan for a parallelism.
func (sh *shape) planOf(par [3]int) dataflow.Plan {
	if !sh.split {
		par[2] = par[1]
	}
	g := dataflow.Graph{
		Operators: []dataflow.Operator{
			{Name: firstSource, Kind: dataflow.KindSource, Parallelism: par[0], Outputs: []string{""}, Connector: &dataflow.Connector{Kind: "topic"}},
			{Name: "count", Kind: dataflow.KindOp, Parallelism: par[1], Keyed: true, Inputs: 1, Outputs: []string{""}},
			{Name: "table", Kind: dataflow.KindSink, Parallelism: par[2], Inputs: 1, NoChain: sh.split, Connector: &dataflow.Connector{Kind: "table"}},
			{Name: "topic", Kind: dataflow.KindSink, Parallelism: par[2], Inputs: 1, NoChain: sh.split, Connector: &dataflow.Connector{Kind: "topic"}},
		},
		Edges: []dataflow.Edge{
			{From: firstSource, To: "count", Exchange: dataflow.Hash},
			{From: "count", To: "table", Exchange: dataflow.Forward},
			{From: "count", To: "topic", Exchange: dataflow.Forward},
		},
	}
	if sh.two {
		more := g.Operators[0]
		more.Name = secondSource
		g.Operators = append(g.Operators[:1:1], append([]dataflow.Operator{more}, g.Operators[1:]...)...)
		g.Edges = append(g.Edges, dataflow.Edge{From: secondSource, To: "count", Exchange: dataflow.Hash})
	}
	if sh.job != nil {
		mine := g
		g = sh.job.Graph()
		g.Operators = slices.Clone(g.Operators)
		for i := range g.Operators {
			op, want := &g.Operators[i], mine.Operator(g.Operators[i].Name)
			op.Parallelism, op.NoChain = want.Parallelism, want.NoChain
		}
	}
	p, err := dataflow.MakePlan(g, 1, sh.groups)
	if err != nil {
		panic(err)
	}
	if par[0] == sh.slices && par[1] == sh.slices {
		p.Graph.Edges[0].Exchange = dataflow.Forward
	}
	return p
}
