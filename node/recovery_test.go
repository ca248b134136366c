package node

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// A site is what outlives a cluster: the checkpoint store, the lake and a folder of input.
type site struct {
	t    *testing.T
	root string
	job  Build
	rows int64

	lease time.Duration // of its clusters; a short one lets them notice a takeover soon
}

func newSite(t *testing.T) *site {
	s := &site{t: t, root: t.TempDir(), lease: 200 * time.Millisecond}
	s.must(os.Mkdir(filepath.Join(s.root, "in"), 0o700))
	f, err := flow.Parse("f.yaml", []byte(`
flow: f
source: {files: {path: "`+s.root+`/in", watch: 20ms, fields: {n: long}}}
steps: [{select: [n]}]
sink: {delta: {table: silver/numbers}}
`))
	s.must(err)
	s.job = f.Graph
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// start starts a cluster in a folder of the site. The test closes it.
func (s *site) start(dir string) *Cluster {
	s.t.Helper()
	c, err := Start(s.t.Context(), Options{Dir: filepath.Join(s.root, dir), Checkpoints: filepath.Join(s.root, "store"), Lake: filepath.Join(s.root, "lake"),
		CheckpointInterval: 20 * time.Millisecond, Lease: s.lease, Log: testLog(s.t),
		Jobs: map[string]Build{"f": s.job}})
	s.must(err)
	return c
}

// feed adds a row to the input, and waits until the table has each row once.
func (s *site) feed() {
	s.t.Helper()
	s.rows++
	s.must(os.WriteFile(filepath.Join(s.root, "next"), []byte(`{"n": 1}`+"\n"), 0o600))
	s.must(os.Rename(filepath.Join(s.root, "next"), filepath.Join(s.root, "in", strings.Repeat("a", int(s.rows))+".jsonl")))
	testenv.Eventually(s.t, "the row", func() bool { return rowsIn(s.t, s.root, "silver/numbers") >= s.rows })
	if got := rowsIn(s.t, s.root, "silver/numbers"); got != s.rows {
		s.t.Fatalf("the table has %d rows, want %d", got, s.rows)
	}
}

// work gives a cluster a job, a token and a DAG that has run. It returns the token.
func (s *site) work(c *Cluster) string {
	s.t.Helper()
	_, err := c.Run(s.t.Context(), RunRequest{Pack: "f"})
	s.must(err)
	s.feed()
	secret, err := c.Tokens("secret").Create("anna", token.Viewer, 0)
	s.must(err)
	s.must(c.Scheduler.SubmitDAG(s.t.Context(), dagWithFile("d"), ""))
	s.trigger(c, "first")
	s.must(c.backups.Save(s.t.Context())) // which follows within a second anyway
	return secret
}

func dagWithFile(name string) schedule.DAG {
	return schedule.DAG{Name: name, Files: map[string]string{"f": "text"},
		Tasks: []schedule.Task{{Name: "t", Process: &schedule.Process{Command: []string{"/bin/sh", "-c", `test "$(cat f)" = text`}}}}}
}

func (s *site) trigger(c *Cluster, run string) {
	s.t.Helper()
	_, err := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: run, Kind: book.Manual}})
	s.must(err)
	if got := awaitRun(s.t, c, "d/"+run); !strings.HasPrefix(got, "success") {
		s.t.Fatalf("run %s: %s", run, got)
	}
}

// wantWork demands that a cluster continues what work began.
func (s *site) wantWork(c *Cluster, secret string) {
	s.t.Helper()
	if who, err := c.Tokens("another secret").Who(secret); err != nil || who.Name != "anna" {
		s.t.Fatalf("the token is that of %v, %v", who, err)
	}
	if got := awaitRun(s.t, c, "d/first"); !strings.HasPrefix(got, "success") {
		s.t.Fatalf("the earlier run: %s", got)
	}
	s.trigger(c, "second")
	s.feed()
}

func TestRecoverTakesEverythingFromRunningCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	old := s.start("old")
	defer old.Close()
	secret := s.work(old)

	c := s.start("new")
	defer c.Close()
	s.must(c.cleanup.CollectDAGFiles(t.Context(), clock.Wall().Now().Add(time.Hour))) // must leave the other cluster's files
	if _, err := c.Run(t.Context(), RunRequest{Pack: "f"}); !errors.Is(err, fsm.ErrNotOwner) {
		t.Fatalf("a job of the other cluster's pipeline: %v", err)
	}
	s.must(c.Scheduler.SubmitDAG(t.Context(), dagWithFile("mine"), ""))
	if _, err := c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent}); err == nil || !strings.Contains(err.Error(), "mine") {
		t.Fatalf("recovery over a DAG of the new cluster: %v", err)
	}
	_, err := c.Schedules().Do(book.Command{Remove: &book.Remove{DAG: "mine"}})
	s.must(err)
	plan, err := c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent, DryRun: true})
	s.must(err)
	if from := plan.Cluster; len(from.Pipelines) != 1 || !from.Pipelines[0].Resumes || !slices.Equal(from.DAGs, []string{"d"}) || len(c.Jobs.Jobs()) != 0 {
		t.Fatalf("the dry run says %+v, and leaves %d jobs", from, len(c.Jobs.Jobs()))
	}
	s.feed() // still by the old cluster

	// On a busy machine, the old cluster's frequent checkpoints can win every race for the journal.
	testenv.Eventually(t, "the takeover", func() bool {
		done, err := c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent})
		s.must(err)
		problem := done.Cluster.Pipelines[0].Problem
		if problem != "" && !strings.Contains(problem, "keeps writing to the journal") {
			t.Fatal(problem)
		}
		return problem == ""
	})
	s.wantWork(c, secret)
	testenv.Eventually(t, "the old cluster to give up its job and its DAG", func() bool {
		return old.Jobs.Jobs()[0].Phase == fsm.Failed && dagOf(old, "d").Paused
	})
	if reason := old.Jobs.Jobs()[0].Reason; !strings.Contains(reason, c.Jobs.Journals().ID()) {
		t.Errorf("the old job failed with %q, which does not name the new cluster", reason)
	}
	if again, err := c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent}); err != nil || again.Cluster != nil {
		t.Errorf("a second recovery: %+v, %v", again.Cluster, err)
	}

	// Failing back brings the other cluster's runs and revocations, and never replaces a DAG that is at work.
	s.must(c.Tokens("secret").Revoke("anna"))
	pause := func(paused bool) {
		_, err := old.Schedules().Do(book.Command{Pause: &book.Pause{DAG: "d", Paused: paused}})
		s.must(err)
	}
	pause(false)
	if _, err := old.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent}); err == nil || !strings.Contains(err.Error(), "pause") {
		t.Fatalf("failing back over a resumed DAG: %v", err)
	}
	pause(true)
	_, err = old.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent})
	s.must(err)
	if _, err := old.Tokens("secret").Who(secret); err == nil {
		t.Error("a token that the other cluster revoked is valid")
	}
	awaitRun(t, old, "d/second")
	s.feed()
}

func TestSupersededClusterKeepsItsSchedule(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	old, c := s.start("old"), s.start("new")
	defer old.Close()
	defer c.Close()
	d := dagWithFile("d")
	d.Schedule.When = "0 0 1 1 *"
	s.must(old.Scheduler.SubmitDAG(t.Context(), d, ""))
	_, err := c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent})
	s.must(err)
	testenv.Eventually(t, "the old cluster to pause its DAG", func() bool { return dagOf(old, "d").Paused })
	if dagOf(old, "d").Next == 0 {
		t.Error("the DAG would never be due again if it were resumed")
	}
}

// The node of the new cluster has the name of the one that ran the task.
func TestRecoveryDoesNotRepeatTaskWithoutRetries(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c, paid := s.start("old"), filepath.Join(s.root, "paid")
	pay := &schedule.Process{Command: []string{"/bin/sh", "-c", "test ! -e " + paid + " || exit 0; touch " + paid + "; exec sleep 600"}}
	s.must(c.Scheduler.SubmitDAG(t.Context(), schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "t", Process: pay}}}, ""))
	_, err := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})
	s.must(err)
	testenv.Eventually(t, "the task", func() bool { _, err := os.Stat(paid); return err == nil })
	s.must(errors.Join(c.backups.Save(t.Context()), c.Close()))
	c = s.start("new")
	defer c.Close()
	_, err = c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent})
	s.must(err)
	if got := awaitRun(t, c, "d/r"); !strings.HasPrefix(got, "failed") {
		t.Errorf("the run is %s, want its task to be lost", got)
	}
}

func TestOlderCopyOfFolderCatchesUp(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c := s.start("data")
	revoked, err := c.Tokens("secret").Create("former", token.Admin, 0)
	s.must(errors.Join(err, c.Close(), os.CopyFS(filepath.Join(s.root, "copy"), os.DirFS(filepath.Join(s.root, "data")))))
	c = s.start("data")
	s.must(c.Tokens("secret").Revoke("former"))
	secret := s.work(c)
	s.must(c.Close())

	c = s.start("copy")
	defer c.Close()
	s.wantWork(c, secret)
	if _, err := c.Tokens("secret").Who(revoked); err == nil {
		t.Error("a revoked token is valid again")
	}
}

func TestRunTakesOverOnePipeline(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	old := s.start("old")
	defer old.Close()
	_, err := old.Run(t.Context(), RunRequest{Pack: "f"})
	s.must(err)
	s.feed()
	c := s.start("new")
	defer c.Close()
	if _, err := c.Run(t.Context(), RunRequest{Pack: "f", Fresh: true}); !errors.Is(err, fsm.ErrNotOwner) {
		t.Fatalf("a fresh start beside a live job: %v", err)
	}
	if _, err := c.Run(t.Context(), RunRequest{Pack: "f", TakeOver: true, KeyGroups: 7}); err == nil {
		t.Fatal("a takeover with other key groups was accepted")
	}
	s.feed() // a refused job takes nothing over
	_, err = c.Run(t.Context(), RunRequest{Pack: "f", TakeOver: true})
	s.must(err)
	testenv.Eventually(t, "the old job to fail", func() bool { return old.Jobs.Jobs()[0].Phase == fsm.Failed })
	s.feed()
}

func TestRecoveryWithoutCodeKeepsCheckpoints(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c := s.start("old")
	if _, err := c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent}); err == nil {
		t.Error("an empty store was recovered")
	}
	_, err := c.Run(t.Context(), RunRequest{Pack: "f"})
	s.must(err)
	s.feed()
	s.must(c.Close())
	job := s.job
	s.job = nil
	c = s.start("new")
	done, err := c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent})
	s.must(errors.Join(err, c.Close()))
	if p := done.Cluster.Pipelines[0]; p.Resumes || !strings.Contains(p.Problem, "weir run") {
		t.Fatalf("got %+v", p)
	}
	s.job = job
	c = s.start("new")
	defer c.Close()
	_, err = c.Run(t.Context(), RunRequest{Pack: "f"})
	s.must(err)
	s.feed()
}

func dagOf(c *Cluster, name string) (d book.DAG) {
	c.book.Look(func(s *book.State) { d = *s.DAGs[name] })
	return d
}
