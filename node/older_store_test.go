package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

// A backedUpSite has jobs that read the numbers from 1 on, each in a file of its own.
type backedUpSite struct {
	*site
	c *Cluster

	store   string      // what the user says of it in a recovery
	options fsm.Options // of the jobs that it runs from now on
}

func newBackedUpSite(t *testing.T) *backedUpSite {
	s := &backedUpSite{site: newSite(t)}
	s.lease = time.Minute
	s.c = s.start("old")
	t.Cleanup(func() { s.c.Close() })
	return s
}

// run runs an SQL job or a flow. An SQL job has the table numbers.
func (s *backedUpSite) run(file, text string) {
	s.t.Helper()
	if strings.HasSuffix(file, ".sql") {
		text = "CREATE TABLE numbers (n BIGINT) WITH ('connector' = 'files', 'path' = 'ROOT/in', 'format' = 'json', " +
			"'watch' = '20ms');\n" + text
	}
	lake := func(context.Context) (string, error) { return filepath.Join(s.root, "lake"), nil }
	job, err := jobfile.Compile(s.t.Context(), builtin.Connectors(), file,
		[]byte(strings.ReplaceAll(text, "ROOT", s.root)), jobfile.Options{Tables: sqljob.TablesOf(s.t.Context(), builtin.Openers(), lake)})
	s.must(err)
	path := filepath.Join(s.t.TempDir(), "job.wj")
	s.must(jobfile.Pack(job, path, ""))
	_, err = s.c.Run(s.t.Context(), RunRequest{Pack: path, Options: s.options})
	s.must(err)
}

// add adds the next number to the input, and waits until some tables have it.
func (s *backedUpSite) add(tables ...string) {
	s.t.Helper()
	s.rows++
	s.must(os.WriteFile(filepath.Join(s.root, "next"), fmt.Appendf(nil, `{"n": %d}`+"\n", s.rows), 0o600))
	s.must(os.Rename(filepath.Join(s.root, "next"), filepath.Join(s.root, "in", fmt.Sprint(s.rows, ".jsonl"))))
	s.want(1, tables...)
}

func (s *backedUpSite) table(name string) (*deltalake.Table, error) {
	store := deltalake.NewFolderStore(filepath.Join(s.root, "lake", name))
	return deltalake.Open(s.t.Context(), store, deltalake.TableOptions{})
}

// want waits until some tables have each number from first on exactly once.
func (s *backedUpSite) want(first int64, tables ...string) {
	s.t.Helper()
	var want []int64
	for n := first; n <= s.rows; n++ {
		want = append(want, n)
	}
	for _, name := range tables {
		s.wantRows(name, want...)
	}
}

func (s *backedUpSite) wantRows(name string, want ...int64) {
	s.t.Helper()
	testenv.Within(s.t, 2*time.Minute, "the rows of "+name, func() error {
		table, err := s.table(name)
		if err != nil {
			return err
		}
		var got []int64
		for b, err := range table.Latest().Scan(s.t.Context(), deltalake.ScanOptions{Columns: []string{"n"}}) {
			if err != nil {
				return err
			}
			got = append(got, b.Columns[0].Longs[:b.Len]...)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

// backUp copies the store while no cluster runs.
func (s *backedUpSite) backUp() {
	s.t.Helper()
	s.must(errors.Join(s.c.Suspend(s.t.Context()), s.c.Close()))
	s.must(os.CopyFS(filepath.Join(s.root, "backup"), os.DirFS(filepath.Join(s.root, "store"))))
	s.c = s.start("old")
}

// passEpochGap lets a pipeline use more epochs than a takeover skips by itself.
func (s *backedUpSite) passEpochGap(name string) {
	for range fsm.EpochGap + 20 {
		testenv.Within(s.t, time.Minute, "a checkpoint", func() error {
			j, _ := s.c.Jobs.Job(name)
			_, err := s.c.Jobs.Checkpoint(s.t.Context(), j.ID, false)
			return err
		})
	}
}

// recoverBackup loses the cluster and its store, and recovers from the backup. The dry run must say the same.
func (s *backedUpSite) recoverBackup() map[string]api.RecoveredPipeline {
	s.t.Helper()
	store := filepath.Join(s.root, "store")
	s.must(errors.Join(s.c.Close(), os.RemoveAll(store), os.Rename(filepath.Join(s.root, "backup"), store)))
	s.c = s.start("new")
	plan, err := s.c.Recover(s.t.Context(), api.RecoveryRequest{Store: s.store, DryRun: true})
	s.must(err)
	done, err := s.c.Recover(s.t.Context(), api.RecoveryRequest{Store: s.store})
	s.must(err)
	byName := map[string]api.RecoveredPipeline{}
	for i, p := range done.Cluster.Pipelines {
		planned := plan.Cluster.Pipelines[i]
		if planned.Job = p.Job; planned != p {
			s.t.Errorf("the dry run said %+v, and the recovery %+v", planned, p)
		}
		s.t.Logf("%+v", p)
		byName[string(p.Name)] = p
	}
	return byName
}

// force follows the advice for a job, which must have some words.
func (s *backedUpSite) force(p api.RecoveredPipeline, words string) {
	s.t.Helper()
	if p.Resumes || p.Rebuilds || !strings.Contains(p.Problem, "weir recover --force "+string(p.Name)+" "+words) {
		s.t.Fatalf("got %+v, want the advice that --force %s", p, words)
	}
	restore := regexp.MustCompile(`weir table restore (\S+) --version (\d+)`)
	for _, m := range restore.FindAllStringSubmatch(p.Problem, -1) {
		table, err := s.table(strings.ReplaceAll(m[1], ".", "/"))
		s.must(err)
		version, _ := strconv.ParseInt(m[2], 10, 64)
		_, err = table.Restore(s.t.Context(), version)
		s.must(err)
	}
	_, err := s.c.Recover(s.t.Context(), api.RecoveryRequest{Force: string(p.Name)})
	s.must(err)
}

const (
	countedView = "CREATE MATERIALIZED VIEW gold.counts AS SELECT n, count(*) AS c FROM numbers GROUP BY n"
	numbersFlow = "source: {files: {path: ROOT/in, watch: 20ms, fields: {n: long}}}\nsteps: [{select: [n]}]\n"
)

func TestOlderStoreRebuildsWhatHasWrittenSince(t *testing.T) {
	testenv.Part(t, "faults")
	s := newBackedUpSite(t)
	_, err := s.c.Run(t.Context(), RunRequest{Pack: "f"}) // linked, as a Go job is
	s.must(err)
	s.run("flow.yaml", "flow: flow\n"+numbersFlow+"sink: {delta: {table: silver/flowed}}")
	s.run("counts.sql", countedView)
	s.run("early.sql", "CREATE MATERIALIZED VIEW gold.early AS SELECT n FROM numbers WHERE n < 2 OR n > 3")
	s.add("silver/numbers", "silver/flowed", "gold/counts", "gold/early")
	s.run("inserts.sql", "CREATE TABLE copied (n BIGINT) WITH ('connector' = 'delta', 'table' = 'silver/copied');"+
		"INSERT INTO copied SELECT n FROM STREAM silver.flowed")
	s.run("chained.sql", "CREATE MATERIALIZED VIEW gold.chained AS SELECT n FROM gold.counts WHERE c = 1")
	s.want(1, "silver/copied", "gold/chained")
	s.run("a_last.sql", "CREATE MATERIALIZED VIEW gold.last AS SELECT n FROM STREAM silver.copied")
	all := []string{"silver/numbers", "silver/flowed", "gold/counts", "silver/copied", "gold/chained", "gold/last"}
	s.want(1, all...)
	s.backUp()
	s.passEpochGap("flow")
	s.add(all...)
	s.add(all...)

	for name, p := range s.recoverBackup() {
		if p.Problem != "" || p.Resumes != (name == "early") || p.Rebuilds == p.Resumes || p.Resumes && p.Note != "" {
			t.Errorf("got %+v", p)
		}
	}
	// The next leader starts the rebuilds that still wait.
	s.must(s.c.Close())
	s.c = s.start("new")
	s.add(all...)
	s.add(all...)
	s.wantRows("gold/early", 1, 4, 5)
	for _, j := range s.c.Jobs.Jobs() {
		if j.Phase == fsm.Failed && s.c.Jobs.Live(j.Pipeline) == nil {
			t.Errorf("%s has failed: %s", j.Pipeline, j.Reason)
		}
	}
}

// The first input is gone, as after retention, so a rebuild would lose its row.
func TestOlderStoreAdvisesWhereRebuildWouldLoseRows(t *testing.T) {
	testenv.Part(t, "faults")
	s := newBackedUpSite(t)
	s.run("flow.yaml", "flow: flow\n"+numbersFlow+"sink: {delta: {table: silver/flowed}}")
	s.run("counts.sql", countedView)
	s.run("outside.yaml", "flow: outside\n"+numbersFlow+"sink: {files: {path: ROOT/out, format: json}}")
	s.add("silver/flowed", "gold/counts")
	s.run("below.sql", "CREATE MATERIALIZED VIEW gold.below AS SELECT n FROM STREAM silver.flowed")
	s.add("silver/flowed", "gold/counts", "gold/below")
	s.backUp()
	s.passEpochGap("flow")
	s.add("silver/flowed", "gold/counts", "gold/below")
	s.must(s.c.Suspend(t.Context()))
	s.must(os.Remove(filepath.Join(s.root, "in", "1.jsonl")))

	got := s.recoverBackup()
	if !got["below"].Rebuilds || len(s.c.Jobs.Jobs()) != 4 || s.c.Jobs.Live("outside") != nil {
		t.Fatalf("a job has started before its advice was followed: %+v", got)
	}
	s.force(got["flow"], "resumes it")
	s.add("silver/flowed", "gold/below")
	s.force(got["counts"], "starts it from scratch")
	s.want(2, "gold/counts")
	s.force(got["outside"], "resumes it")
	testenv.Eventually(t, "the newest number in the files", func() bool {
		files, _ := filepath.Glob(filepath.Join(s.root, "out", "[^._]*"))
		return slices.ContainsFunc(files, func(name string) bool {
			text, _ := os.ReadFile(name)
			return strings.Contains(string(text), ":4")
		})
	})
	if _, err := s.c.Recover(t.Context(), api.RecoveryRequest{Force: "counts"}); !errors.Is(err, api.Conflict) {
		t.Errorf("forcing a job that runs: %v", err)
	}
}

// A rebuild would bring back a row that a user has deleted since. The store does not know the second job at all.
func TestOlderStoreKeepsChangesOfOthers(t *testing.T) {
	testenv.Part(t, "faults")
	s := newBackedUpSite(t)
	s.run("flow.yaml", "flow: flow\n"+numbersFlow+"sink: {delta: {table: silver/flowed}}")
	s.add("silver/flowed")
	table, err := s.table("silver/flowed")
	s.must(err)
	first, err := deltalake.ParseExpr("n = 1")
	s.must(err)
	_, err = table.Delete(t.Context(), first)
	s.must(err)
	s.backUp()
	const later = "flow: later\n" + numbersFlow + "sink: {delta: {table: silver/later}}"
	s.run("later.yaml", later)
	s.passEpochGap("later")
	s.add("silver/later")
	s.want(2, "silver/flowed")

	s.force(s.recoverBackup()["flow"], "resumes it")
	s.run("later.yaml", later)
	testenv.Eventually(t, "the table to refuse the job", func() bool { return s.c.Jobs.Live("later") == nil })
	_, err = s.c.Rebuilds.Rebuild(t.Context(), "later", api.RebuildRequest{ID: "1", Tables: []string{"silver/later"}})
	s.must(err)
	s.add("silver/later")
	s.want(2, "silver/flowed")
}

// No table is newer, so only an erasure or the user can tell that the store is older.
func TestOlderStoreWithoutNewerTables(t *testing.T) {
	testenv.Part(t, "faults")
	for _, erased := range []bool{false, true} {
		t.Run(fmt.Sprint("erased=", erased), func(t *testing.T) {
			s := newBackedUpSite(t)
			s.run("counts.sql", countedView)
			s.run("outside.yaml", "flow: outside\n"+numbersFlow+"sink: {files: {path: ROOT/out, format: json}}")
			s.add("gold/counts")
			s.backUp()
			s.must(s.c.Close())
			if erased {
				now := clock.Wall().Now()
				plan := model.Erasure{Project: "shop", Began: now, Finished: now,
					Steps:   []model.ErasureStep{{Action: model.EraseState, Job: "counts", Began: now, Done: now}},
					Columns: []model.IdentityColumn{{Identity: "customer", Dataset: "topic:orders", Column: "who"}}}
				lake := deltalake.NewFolderStore(filepath.Join(s.root, "lake"))
				_, err := erasure.Begin(t.Context(), lake, plan, map[string][]string{"customer": {"anna"}})
				s.must(err)
			}
			s.c = s.start("old")
			if !erased {
				s.store = api.StoreIsBackup
			}

			got := s.recoverBackup()
			counts, outside := got["counts"], got["outside"]
			if counts.Rebuilds != erased || counts.Resumes == erased || strings.Contains(counts.Note, "erasure 1") != erased {
				t.Errorf("got %+v", counts)
			}
			if outside.Resumes || !strings.Contains(outside.Note+outside.Problem, "the files sink") {
				t.Errorf("got %+v", outside)
			}
			s.add("gold/counts")
		})
	}
}

// Until a view's new job has completed a checkpoint, the view is newer than the job's state. A reader of its appends must
// wait all the same, or it would fail when the rows are replaced.
func TestOlderStoreWaitsForTheFirstCheckpointOfAnInput(t *testing.T) {
	testenv.Part(t, "faults")
	s := newBackedUpSite(t)
	s.options.Checkpoint.Interval = 5 * time.Second // longer than the reader waits between two looks
	s.run("upper.sql", "CREATE MATERIALIZED VIEW gold.upper AS SELECT n FROM numbers")
	s.options = fsm.Options{}
	s.add("gold/upper")
	s.run("lower.sql", "CREATE MATERIALIZED VIEW gold.lower AS SELECT n FROM STREAM gold.upper")
	s.want(1, "gold/lower")
	s.backUp()
	s.add("gold/upper", "gold/lower")
	got := s.recoverBackup()
	if !got["upper"].Rebuilds || !got["lower"].Rebuilds {
		t.Fatalf("got %+v", got)
	}
	s.add("gold/upper", "gold/lower")
	if s.c.Jobs.Live("lower") == nil {
		t.Errorf("the reader has ended: %s", s.c.Jobs.Last("lower").Reason)
	}
}

// Nothing shows whether the store is current, and a sink could get rows again, so the user must say it.
func TestRecoveryAsksWhetherTheStoreIsCurrent(t *testing.T) {
	s := newBackedUpSite(t)
	s.run("outside.yaml", "flow: outside\n"+numbersFlow+"sink: {files: {path: ROOT/out, format: json}}")
	s.add()
	s.must(s.c.Close())
	s.c = s.start("new")
	if _, err := s.c.Recover(t.Context(), api.RecoveryRequest{}); !errors.Is(err, api.Refused) || len(s.c.Jobs.Jobs()) > 0 {
		t.Fatalf("got %v and the jobs %v, want a refusal that changes nothing", err, s.c.Jobs.Jobs())
	}
	done, err := s.c.Recover(t.Context(), api.RecoveryRequest{Store: api.StoreIsCurrent})
	if err != nil || !done.Cluster.Pipelines[0].Resumes {
		t.Errorf("got %+v, %v, want the job to resume", done.Cluster, err)
	}
}
