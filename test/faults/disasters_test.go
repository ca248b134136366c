package faults

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// TestDisasters runs a job that writes to a Delta table, a topic and a folder. Six runs, with one or
// three job managers, each meet nine faults of these kinds:
//
//   - All job managers lose their disks. Task managers survive, or are lost too. Recovery: weir recover, sometimes
//     after weir run --take-over.
//   - Job managers start from older copies of their folders. All of them, or only the leader of three. Task managers
//     survive, or are lost. Recovery: Automatic.
//   - A second cluster starts on the same store. It starts while the first is frozen, as weir dev, or from a copied
//     folder. The first resumes before or after the takeover. Recovery: weir recover, or automatic for a copy. The
//     first cluster's job must fail and name the takeover.
//
// Each kind strikes at random times, during savepoints and rescales, and at ten steps of a checkpoint and its commit.
// After each fault, the token and the DAG's runs must be back, and revoked tokens must stay revoked. At the end, every
// row must be in each sink once. Every savepoint is then restored into other sinks, which must get exactly the
// remaining rows.
//
// A seed repeats the faults, but not their timing. The negative control switches off the guard journal, and must find
// duplicate rows in the topic and the folder.
//
// TestDisastersAfterLongIdle and TestKillsAfterLongIdle strike a job that has been idle for ten leases, and whose files
// are dated back by 60 days. In the simulated cluster, jobs are idle for a year, and their transactional ids expire.

// A disaster is a fault after which the Raft log knows less than the checkpoint store.
type disaster struct {
	kind    disasterKind
	at      moment
	variant int // counts the disasters of its kind, and decides their details
}

type disasterKind string

const (
	lostDisks     disasterKind = "lost disks"
	olderCopy     disasterKind = "older copy"
	secondCluster disasterKind = "second cluster"
)

// A moment is when a disaster strikes: a fault point, or one of the constants.
type moment string

const (
	anyTime     moment = "a random time"
	inSavepoint moment = "a savepoint"
	inRescale   moment = "a rescale"
)

// moments are those that each kind of disaster meets once.
var moments = []moment{
	anyTime, anyTime, inSavepoint, inSavepoint, inSavepoint, inRescale, inRescale, inRescale,
	moment(failpoint.DeltaFilesClosed), moment(failpoint.KafkaPrepared), moment(failpoint.ManifestBeforePut), moment(failpoint.ManifestAfterPut),
	moment(failpoint.RaftBefore), moment(failpoint.RaftAfter), moment(failpoint.DeltaBeforePut), moment(failpoint.DeltaAfterPut),
	moment(failpoint.KafkaBeforeEndTxn), moment(failpoint.KafkaAfterEndTxn),
}

// planDisasters deals each kind at each moment to six drills.
func planDisasters(r *rand.Rand) (plans [6][]disaster) {
	for _, kind := range []disasterKind{lostDisks, olderCopy, secondCluster} {
		for variant, i := range r.Perm(len(moments)) {
			drill := variant * len(plans) / len(moments)
			plans[drill] = append(plans[drill], disaster{kind, moments[i], variant})
		}
	}
	for _, plan := range plans {
		r.Shuffle(len(plan), func(i, j int) { plan[i], plan[j] = plan[j], plan[i] })
	}
	return plans
}

// Job managers lose their disks, start from older copies, and get a second cluster on their store. Every number is
// in the table, the topic and the folder once. Tokens and runs of DAGs come back, and every savepoint restores.
func TestDisasters(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.Python(t)
	requireSecret(t)
	r := seeded(t)
	all := planDisasters(r)
	plans := all[:]
	if os.Getenv("WEIR_FAULTS") != "full" {
		plans = plans[:1]
	}
	var mu sync.Mutex
	total := map[string]int{}
	t.Cleanup(func() {
		var lines []string
		for what, n := range total {
			lines = append(lines, fmt.Sprintf("%s: %d", what, n))
		}
		slices.Sort(lines)
		t.Log("in all:\n" + strings.Join(lines, "\n"))
	})
	for i, plan := range plans {
		managers, seed := 1+2*(2*i/len(all)), r.Uint64()
		t.Run(fmt.Sprintf("%d_with_%d_job_managers", i+1, managers), func(t *testing.T) {
			t.Parallel()
			d := newDrill(t, rand.New(rand.NewPCG(seed, 7)), managers)
			d.startJob()
			d.submitDAG()
			for n, next := range plan {
				t.Logf("disaster %d: %s at %s", n+1, next.kind, next.at)
				d.strike(next)
				d.awaitRows("the disaster")
				d.checkMetadata()
				d.hit[string(next.kind)]++
				if n%3 == 0 {
					d.takeSavepoint()
				}
			}
			d.judgeAll()
			mu.Lock()
			defer mu.Unlock()
			for what, n := range d.hit {
				total[what] += n
			}
		})
	}
}

// Without journals, the job starts again from the checkpoint of an older copy, or from the first row after lost
// disks, and the judges find rows twice. The job has no table, which would reject those rows and stop the job.
func TestWithoutJournalRowsAreDoubled(t *testing.T) {
	testenv.Part(t, "faults")
	requireSecret(t)
	for kind, strike := range map[disasterKind]func(*drill){
		lostDisks: func(d *drill) {
			// The new job collides with each epoch of the old one, and waits up to 30 s after each.
			d.w.patient = 20 * time.Minute
			d.loseDisks(false)
			d.startJob()
		},
		olderCopy: func(d *drill) {
			copies := d.copyFolders()
			d.awaitRows("the copy")
			d.restoreFolders(copies, d.managers, false)
		},
	} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			d := newDrill(t, rand.New(rand.NewPCG(1, 7)), 1, failpoint.EnvGuards+"="+string(failpoint.Journal))
			d.jobFlags = []string{"--param", "table=false", "--retained-checkpoints", "1000"}
			d.startJob()
			strike(d)
			d.awaitRows("the disaster")
			n := d.drainJob()
			for _, v := range []verdict{d.w.again(n).judge(n), d.judgeFolder(mainOutput, n)} {
				if t.Log(v); v.Twice == 0 {
					t.Errorf("%s; want doubled rows", v)
				}
			}
		})
	}
}

// strike lets a disaster happen, and does what an operator has to do after it.
func (d *drill) strike(next disaster) {
	d.w.t.Helper()
	survive := next.variant%2 == 0 && !d.isDev()
	if next.kind != secondCluster && survive {
		d.hit["task managers survived"]++
	}
	switch next.kind {
	case lostDisks:
		d.changeMetadata()
		resume := d.reach(next.at)
		d.loseDisks(survive)
		if next.variant%6 == 3 {
			d.startJob("--take-over")
			d.recoverCluster()
			d.hit["lost disks, then weir run --take-over"]++
		} else {
			d.recoverJob()
		}
		resume()
	case olderCopy:
		d.strikeWithOlderCopy(next, survive)
	case secondCluster:
		d.strikeWithSecondCluster(next)
	}
}

func (d *drill) strikeWithOlderCopy(next disaster, survive bool) {
	d.w.t.Helper()
	copies, restored := d.outdatedCopies(), d.managers
	if len(restored) > 1 && next.variant%3 == 0 {
		restored = []*office{d.leader()}
		d.hit["older copy of the leader alone"]++
	}
	resume, before := d.reach(next.at), time.Now()
	d.restoreFolders(copies, restored, survive)
	if len(restored) == len(d.managers) { // otherwise the majority has the whole log
		d.awaitRecovered(before)
	}
	resume()
}

// outdatedCopies returns copies of the job managers' folders that lack checkpoints, a token, a revocation and a run.
func (d *drill) outdatedCopies() map[*office]string {
	d.w.t.Helper()
	copies := d.copyFolders()
	d.changeMetadata()
	d.awaitRows("the copy")
	return copies
}

// The ways in which a second cluster comes up. A job manager with an empty folder refuses to start a cluster on the
// store of one that answers.
const (
	whileFrozen         = "while the first is frozen"
	whileManagersFrozen = "while the first one's job managers are frozen"
	asDev               = "as weir dev"
	fromCopy            = "from a copy of the folder"
)

var takeoverReason = regexp.MustCompile(`another cluster has taken over|belongs to cluster`)

// strikeWithSecondCluster starts a second cluster, which takes over. The first one runs on beside it, from before
// the takeover or only afterwards.
func (d *drill) strikeWithSecondCluster(next disaster) {
	d.w.t.Helper()
	ways := []string{whileFrozen, whileManagersFrozen, asDev, fromCopy}
	if len(d.managers) > 1 { // a copy would talk to the other members
		ways = ways[:3]
	}
	first, way, early := d.crew, ways[next.variant%len(ways)], next.variant/len(ways)%2 == 0
	d.w.t.Logf("the second cluster starts %s; the first runs during the takeover: %v", way, early)
	d.hit["second cluster "+way]++
	freeze := func() (thaw func()) {
		if way == whileFrozen || way == fromCopy {
			return suspend(slices.Concat(first.managerPIDs(), first.workerPIDs())...)
		}
		if way == whileManagersFrozen {
			return suspend(first.managerPIDs()...)
		}
		return func() {}
	}
	var second *crew
	var copies map[*office]string
	if way == fromCopy {
		copies = d.outdatedCopies()
	} else {
		d.changeMetadata()
	}

	thaw := func() {}
	if early && way != fromCopy {
		thawNow := freeze()
		second = d.startCluster(way == asDev)
		thawNow()
		d.awaitRows("the start of an idle second cluster")
	}
	resume, before := d.reach(next.at), time.Now()
	if !early {
		thaw = freeze()
	}
	var taken int64
	if way == fromCopy {
		d.crew = d.startCopy(copies[first.managers[0]])
		d.awaitRecovered(before)
	} else {
		if !early {
			second = d.startCluster(way == asDev)
		}
		d.crew = second
		taken = d.recoverJob()
	}
	if d.r.IntN(2) == 0 { // otherwise the first cluster meets the start of the new attempt
		d.awaitRows("the takeover")
	}
	thaw()
	resume()

	d.awaitDisowned(first)
	d.awaitRows("the failure of the first cluster's job")
	first.destroy()
	if taken != 0 {
		d.takeovers = append(d.takeovers, taken)
	}
}

// awaitDisowned waits until the job of a cluster has failed, and demands that it names a takeover.
func (d *drill) awaitDisowned(first *crew) {
	d.w.t.Helper()
	var job jobInfo
	first.until("the first cluster's job has failed", func() bool { return first.get("/jobs/"+pipeline, &job) && job.Phase == "failed" })
	if !takeoverReason.MatchString(job.Reason) {
		d.w.t.Errorf("the first cluster's job failed with %q, which does not name the takeover", job.Reason)
	}
}
