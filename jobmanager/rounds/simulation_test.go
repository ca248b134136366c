package rounds

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

var seeds = flag.Uint64("seeds", 25, "how many graphs the simulation runs")

// A bug is planted in the simulated cluster, to show that the checks find it.
type bug string

const (
	noRounds         bug = "sources ignore their targets"
	earlyBarrier     bug = "a barrier does not wait for the target"
	freeAfterRestart bug = "a deployment does not stop the sources"
	forgetfulLeader  bug = "a new leader does not repeat the targets"
	earlyPublication bug = "a new view is published before its first round"
	mixedEpochs      bug = "results do not say their checkpoint"
	silentWithoutRow bug = "a checkpoint without a commit is not reported"
	noPins           bug = "each job merges rounds by itself"
)

// A content stands for the rows of a version. For each table and job upstream, it has the last version or epoch that
// would give these rows. A view is consistent if its inputs agree on those.
type content map[string]int64

type simTable struct {
	name     string
	versions []content
	writer   *simJob
	result   progress.Report
}

func (t *simTable) newest() int64 { return int64(len(t.versions) - 1) }

type simSource struct {
	name          string
	table         *simTable
	at, restored  int64
	target        progress.Target
	governed, cut bool
}

type simJob struct {
	Job
	sources []*simSource
	topic   bool // its views also change without their tables
	slow    int

	runs, due, pending, whole bool
	epoch                     uint64
	logged                    progress.Targets
	inputs                    map[string]progress.Version // of the newest epoch
	commits                   []View                      // that it has yet to make
}

type simulation struct {
	*rand.Rand
	bug    bug
	board  Board
	specs  []Job
	jobs   []*simJob
	tables map[string]*simTable
	busy   bool // the base tables change between any two checkpoints
	err    error
}

var baseTables = []string{"t", "u"}

// grain is how many versions of a base table give a view the same rows.
const grain = 2

func newSimulation(seed uint64, planted bug) *simulation {
	s := &simulation{Rand: rand.New(rand.NewPCG(seed, 0)), bug: planted, tables: map[string]*simTable{}}
	names := slices.Clone(baseTables)
	for _, name := range names {
		s.tables[name] = &simTable{name: name}
		s.write(name)
	}
	for i := range 3 + s.IntN(4) {
		j := &simJob{Job: Job{ID: dataflow.JobID(fmt.Sprint("job", i))}, topic: s.IntN(4) == 0, slow: 1 + s.IntN(3)}
		for k := range 1 + s.IntN(3) {
			j.sources = append(j.sources, &simSource{name: fmt.Sprint("s", k), table: s.tables[names[s.IntN(len(names))]]})
		}
		for k := range 1 + s.IntN(2) {
			name := fmt.Sprintf("v%d.%d", i, k)
			v := View{Sink: name, Table: name, Sources: map[string]string{}}
			for range 3 {
				from := j.sources[s.IntN(len(j.sources))]
				v.Sources[from.name] = from.table.name
			}
			s.tables[name] = &simTable{name: name, versions: []content{nil}, writer: j}
			j.Views, names = append(j.Views, v), append(names, name)
		}
		s.jobs, s.specs = append(s.jobs, j), append(s.specs, j.Job)
	}
	s.board.SetJobs(s.specs)
	return s
}

func (s *simulation) write(name string) {
	t := s.tables[name]
	first := int64(len(t.versions)) / grain * grain
	t.versions = append(t.versions, content{name: first + grain - 1})
}

func (s *simulation) start(j *simJob) {
	targets := Governed(s.specs, j.ID)
	for _, src := range j.sources {
		src.at = src.restored
		if j.inputs == nil {
			src.at = src.table.newest()
		}
		src.target, src.governed = targets[src.name]
		src.governed = src.governed && s.bug != freeAfterRestart && s.bug != noRounds
	}
	j.runs, j.due, j.pending, j.logged = true, true, false, nil
	s.board.SetAttempt(j.ID, true, nil)
}

func (s *simulation) stop(j *simJob) {
	j.runs = false
	s.board.SetAttempt(j.ID, false, nil)
}

func (s *simulation) elect() {
	s.board = Board{}
	s.board.SetJobs(s.specs)
	for _, j := range s.jobs {
		if s.bug == forgetfulLeader || !j.runs {
			j.logged = nil
		}
		j.pending, j.due = false, true
		s.board.SetAttempt(j.ID, j.runs, j.logged)
	}
}

// step lets a job do one thing.
func (s *simulation) step(j *simJob) {
	src := j.sources[s.IntN(len(j.sources))]
	switch action := s.IntN(6); {
	case !j.runs:
	case action == 0:
		s.report(j)
	case len(j.commits) > 0:
		s.commit(j, j.commits[0])
		j.commits = j.commits[1:]
	case action == 1 && !src.governed && !(j.pending && src.cut) && src.at < src.table.newest():
		src.at, j.due = src.table.newest(), true
	case j.pending:
		s.trigger(j, src)
	case j.due && s.IntN(j.slow) == 0:
		if s.busy {
			for _, name := range baseTables {
				s.write(name)
			}
			s.report(j)
		}
		j.logged, j.due, j.pending, j.whole = s.board.Open(j.ID, s.IntN(10) == 0), false, true, true
		for _, src := range j.sources {
			src.cut = false
		}
	}
	due := s.board.TakeDue()
	for _, j := range s.jobs {
		j.due = j.due || slices.Contains(due, j.ID)
		for _, u := range s.board.jobs[j.ID].units {
			if s.bug == noPins {
				u.downstream = nil
			}
			if n := len(u.group.rounds); n > 3*len(u.group.units) {
				s.err = fmt.Errorf("%d rounds are kept", n)
			}
		}
	}
}

// trigger lets the pending epoch reach one source, and completes it when all have cut.
func (s *simulation) trigger(j *simJob, src *simSource) {
	if s.bug != noRounds {
		src.target, src.governed = j.logged[src.name]
	}
	if !src.cut && (s.bug != earlyBarrier || s.IntN(4) > 0) {
		src.at = max(src.at, src.target.Number)
	}
	src.cut = true
	j.whole = j.whole && (!src.governed || src.target.Table != "" && src.at == src.target.Number)
	if slices.ContainsFunc(j.sources, func(src *simSource) bool { return !src.cut }) {
		return
	}
	j.epoch++
	j.pending, j.commits, j.inputs = false, j.Views, map[string]progress.Version{}
	for _, src := range j.sources {
		src.restored = src.at
		j.inputs[src.name] = progress.Version{Table: src.table.name, Number: src.at}
	}
}

func (s *simulation) commit(j *simJob, v View) {
	t, rows, inputs := s.tables[v.Table], content{}, map[string]progress.Version{}
	if t.newest() == 0 && !j.whole && s.bug != earlyPublication {
		return
	}
	for source, table := range v.Sources {
		inputs[source] = j.inputs[source]
		for name, r := range s.tables[table].versions[inputs[source].Number] {
			if other, ok := rows[name]; ok && other != r {
				s.err = fmt.Errorf("%s mixes versions of %s", v.Table, name)
			}
			rows[name] = r
		}
	}
	if j.topic {
		rows[string(j.ID)] = int64(j.epoch)
	}
	if t.newest() == 0 || !maps.Equal(rows, t.versions[t.newest()]) {
		t.versions = append(t.versions, rows)
	} else if s.bug == silentWithoutRow {
		return
	}
	t.result = progress.Report{Table: t.name, Version: t.newest(), Inputs: inputs}
	if s.bug != mixedEpochs {
		t.result.Epoch = j.epoch
	}
	if s.IntN(8) > 0 {
		s.board.SetResult(j.ID, v.Sink, t.result)
	}
}

func (s *simulation) report(j *simJob) {
	for _, src := range j.sources {
		if src.governed {
			limit := progress.Version{Table: src.table.name, Number: max(src.at, src.target.Number)}
			s.board.SetGate(j.ID, src.name, progress.Gate{Limit: limit, Newest: src.table.newest()})
		}
	}
	for _, v := range j.Views {
		if result := s.tables[v.Table].result; result.Table != "" {
			s.board.SetResult(j.ID, v.Sink, result)
		}
	}
}

func (s *simulation) anyJob() *simJob { return s.jobs[s.IntN(len(s.jobs))] }

func (s *simulation) load() {
	s.write(baseTables[s.IntN(len(baseTables))])
	j := s.anyJob()
	j.due = j.due || j.topic
}

func (s *simulation) disturb() {
	switch j, fault := s.anyJob(), s.IntN(200); {
	case fault == 0:
		s.elect()
	case fault == 1:
		s.stop(j)
	case fault == 2, fault < 20 && !j.runs:
		s.start(j)
	case fault < 6: // an abort, or a savepoint
		j.pending, j.due = false, true
	case fault < 8: // a compaction
		if t := s.tables[j.Views[0].Table]; t.newest() > 0 {
			t.versions = append(t.versions, t.versions[t.newest()])
			t.result.Version++
		}
	case fault < 9:
		s.board.SetJobs(s.specs)
	case fault < 40:
		s.load()
	}
}

func (j *simJob) held() bool {
	waits := func(s *simSource) bool { return s.table.writer.held() }
	return j != nil && (!j.runs || slices.ContainsFunc(j.sources, waits))
}

// catchUp runs until all views that depend on no stopped job have the rows that the base tables have now.
func (s *simulation) catchUp(when string) {
	want := map[string]int64{}
	for _, name := range baseTables {
		want[name] = s.tables[name].newest()
	}
	stale := func(v View) bool {
		t := s.tables[v.Table]
		rows := t.versions[t.newest()]
		return len(rows) == 0 || slices.ContainsFunc(baseTables, func(name string) bool {
			r, reads := rows[name]
			return reads && r < want[name]
		})
	}
	for _, j := range s.jobs {
		for steps := 0; s.err == nil && !j.held() && slices.ContainsFunc(j.Views, stale); steps++ {
			if s.busy && s.IntN(10) == 0 {
				s.load()
			}
			s.step(s.anyJob())
			if steps == 5000 {
				s.err = cmp.Or(s.err, fmt.Errorf("%s does not advance %s", j.ID, when))
			}
		}
	}
}

func simulate(seed uint64, planted bug) error {
	s := newSimulation(seed, planted)
	for i := 0; i < 1500 && s.err == nil; i++ {
		s.disturb()
		s.step(s.anyJob())
	}
	for _, j := range s.jobs {
		if !j.runs {
			s.start(j)
		}
	}
	s.busy = true
	s.catchUp("under load")
	stopped := s.anyJob()
	s.stop(stopped)
	for range 2 {
		s.catchUp("beside a stopped job")
	}
	s.start(stopped)
	s.busy = false
	s.catchUp("when the input pauses")
	busy := func(j *simJob) bool { return j.due || j.pending || len(j.commits) > 0 }
	for steps := 0; s.err == nil && slices.ContainsFunc(s.jobs, busy); steps++ {
		s.step(s.anyJob())
		if steps == 5000 {
			return fmt.Errorf("checkpoints go on after %d steps without input", steps)
		}
	}
	return s.err
}

// In random graphs with faults, no view mixes versions, and each advances unless it depends on a stopped job.
func TestSimulation(t *testing.T) {
	for seed := range *seeds {
		if err := simulate(seed, ""); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestPlantedBugs(t *testing.T) {
	const unsafe, stuck = "mixes versions", "does not advance"
	for planted, want := range map[bug]string{
		noRounds: unsafe, earlyBarrier: unsafe, freeAfterRestart: unsafe, forgetfulLeader: unsafe,
		earlyPublication: unsafe, mixedEpochs: unsafe, silentWithoutRow: stuck, noPins: stuck,
	} {
		t.Run(string(planted), func(t *testing.T) {
			for seed := range uint64(100) {
				if err := simulate(seed, planted); err != nil && strings.Contains(err.Error(), want) {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("no seed finds it")
		})
	}
}
