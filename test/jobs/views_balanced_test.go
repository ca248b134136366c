package jobs

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/audits"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/test/rig"
)

// randomDistinctQuery has one to four calls with DISTINCT, some with a filter, among other calls.
func randomDistinctQuery(r *rand.Rand) string {
	from := pick(r, "events", "copies", "hopping")
	calls := []string{"count(*)", "sum(n)", "count(d)"}[:r.IntN(4)]
	for range 1 + r.IntN(4) {
		call := pick(r, "count(DISTINCT n)", "count(DISTINCT k)", "count(DISTINCT n % 3)", "sum(DISTINCT n)",
			"sum(DISTINCT d)", "count(DISTINCT d)", "avg(DISTINCT k * 840)", "count(DISTINCT CAST(n AS STRING))")
		calls = append(calls, call+pick(r, "", "", " FILTER (WHERE n > 1)", " FILTER (WHERE k IS NULL)"))
	}
	r.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	for i := range calls {
		calls[i] += fmt.Sprint(" AS c", i)
	}
	key, groups := pick(r, "", "k", "n % 2"), ""
	if key != "" {
		calls, groups = append(calls, key+" AS g"), " GROUP BY "+key
	}
	return fmt.Sprintf("SELECT %s FROM %s AS t%s", strings.Join(calls, ", "), from, groups)
}

func TestRandomDistinctAggregates(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	o := newOracle(t)
	for seed := range seeds(t, 20) {
		r, steps := rand.New(rand.NewPCG(seed, 9)), history(seed, 3)
		o.load(steps)
		queries := []string{randomDistinctQuery(r), randomDistinctQuery(r), randomDistinctQuery(r)}
		text := topics(false) + windowViews + numberedViews(queries...)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			job, _ := submit(t, text)
			if must(sqljob.Balance(job, nil))(t) == job {
				t.Error("no aggregate is balanced")
			}
			for _, difference := range simulateFile(t, o, 2*seed+1, text, queries, steps, slices.Clone) {
				t.Error(difference)
			}
		})
	}
}

// A changed query takes the values over from the first stages, and an audit understands the state of the last.
func TestBalancedAggregatesContinueAndAreAudited(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Chdir(t.TempDir()) // an audit writes the job's pack there
	const (
		groups  = "SELECT k, count(DISTINCT y %% 2) AS n, sum(DISTINCT y %% 4) AS s%s FROM e WHERE k > 0 GROUP BY k"
		windows = "SELECT minute(window_start) AS m, count(DISTINCT k) AS n%s" + inMinutes +
			"GROUP BY window_start, window_end"
	)
	views := func(more string) string { return numberedViews(fmt.Sprintf(groups, more), fmt.Sprintf(windows, more)) }
	c := &continuing{&deriving{lake: newLake(t)}, "INT"}
	c.send(0)
	c.restart()
	t.Cleanup(func() { c.c.Close() })
	request := c.request(views(""))
	request.Parallelism = 2
	id := must(c.c.Run(t.Context(), request))(t)
	c.running()
	c.become("1,2,3 2,1,3", "0,1")
	stages := slices.DeleteFunc(slices.Clone(c.c.Jobs.Live("views").Graph.Operators), func(op dataflow.Operator) bool {
		return !op.Keyed || !strings.Contains(string(op.Name), " distinct ")
	})
	if len(stages) != 3 {
		t.Errorf("the job has %d first stages, want 3", len(stages))
	}

	last := must(c.c.Jobs.Checkpoint(t.Context(), id, false))(t).Epoch
	rig.Check(t, c.c.Jobs.AwaitCommit(t.Context(), "views", last))
	var audit audits.Request
	audit.View = viewName(0)
	for _, e := range must(c.c.Jobs.Job(string(id)))(t).Epochs {
		if e.Epoch == last {
			audit.Checkpoint = e.Ref
		}
	}
	check, _ := audits.CheckState(t.Context(), filepath.Join(c.dir, "checkpoints"), filepath.Join(c.dir, "lake"), audit)
	if check.Outcome != "passed" {
		t.Errorf("the audit of the state: %+v", check)
	}

	c.expire()
	c.change(views(", max(x) AS most"))
	c.send(1) // its y for the key 1 repeats both values
	c.become("1,2,3,1 2,1,3,- 3,1,2,40", "0,1,- 1,2,1")
}

// A sharedTable gets commits that are large enough to be shared. want has the result of sharedViews for each version.
type sharedTable struct {
	*lake
	t     *testing.T
	table *deltalake.Table
	ids   map[int64]bool
	want  map[int64][2][]string
	next  int64
}

var sharedViews = numberedViews("SELECT id, shop FROM t WHERE id % 5000 = 1",
	"SELECT shop, count(*) AS n, count(DISTINCT id % 1001) AS m, sum(id) AS s FROM t GROUP BY shop")

func newSharedTable(t *testing.T) *sharedTable {
	s := &sharedTable{lake: newLake(t), t: t, ids: map[int64]bool{}, want: map[int64][2][]string{}}
	s.table = s.create("t", "id BIGINT, shop BIGINT", map[string]string{"delta.enableDeletionVectors": "true"})
	s.build(sharedViews)
	s.add(10, deltalake.WriteOptions{})
	return s
}

var (
	manyFiles  = deltalake.WriteOptions{TargetBytes: 16 << 10, File: deltalake.FileOptions{RowGroupBytes: 8 << 10}}
	manyGroups = deltalake.WriteOptions{File: deltalake.FileOptions{RowGroupBytes: 8 << 10}}
)

func (s *sharedTable) add(rows int, o deltalake.WriteOptions) {
	must(s.table.Append(s.t.Context(), func(yield func(*deltalake.Batch, error) bool) {
		for more := true; more && rows > 0; {
			b := column.NewBatch(s.table.Latest().Schema())
			for ; b.Len < 2000 && rows > 0; b.Len, rows, s.next = b.Len+1, rows-1, s.next+1 {
				b.Columns[0].AppendLong(s.next)
				b.Columns[1].AppendLong(s.next % 3)
				s.ids[s.next] = true
			}
			more = yield(b, nil)
		}
	}, o))(s.t)
	s.note()
}

func (s *sharedTable) remove(every, rest int64) {
	must(s.table.Delete(s.t.Context(), must(deltalake.ParseExpr(fmt.Sprint("id % ", every, " = ", rest)))(s.t)))(s.t)
	for id := rest; id < s.next; id += every {
		delete(s.ids, id)
	}
	s.note()
}

func (s *sharedTable) note() {
	var want [2][]string
	var counts, sums [3]int64
	rests := [3]map[int64]bool{{}, {}, {}}
	for id := range s.ids {
		if id%5000 == 1 {
			want[0] = append(want[0], fmt.Sprint(id, ",", id%3))
		}
		counts[id%3], sums[id%3], rests[id%3][id%1001] = counts[id%3]+1, sums[id%3]+id, true
	}
	for shop := range counts {
		want[1] = append(want[1], fmt.Sprint(shop, ",", counts[shop], ",", len(rests[shop]), ",", sums[shop]))
	}
	slices.Sort(want[0])
	s.want[s.table.Latest().Version()] = want
}

// check compares every version of the views with the version of the table that it names.
func (s *sharedTable) check() {
	for i := range 2 {
		v := s.open(viewName(i))
		for version := range v.Latest().Version() + 1 {
			at := must(v.At(s.t.Context(), version))(s.t)
			if versions := s.inputVersions(v, at); versions != nil {
				reflected := versions["t"]
				if got, want := s.rows(at), s.want[reflected][i]; !slices.Equal(got, want) {
					s.t.Errorf("%s has %q for version %d, want %q", viewName(i), got, reflected, want)
				}
			}
		}
		if got, want := s.rows(v.Latest()), s.want[s.table.Latest().Version()][i]; !slices.Equal(got, want) {
			s.t.Errorf("%s ends with %q, want %q", viewName(i), got, want)
		}
	}
}

// Each kind of commit is spread: many files, the row groups of one file, and deletes, which one subtask reads.
func TestAllSubtasksShareLargeCommits(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	s := newSharedTable(t)
	c := must(node.Start(t.Context(), node.Options{Dir: s.dir, CheckpointInterval: 200 * time.Millisecond}))(t)
	defer c.Close()
	id := must(c.Run(t.Context(), node.RunRequest{Pack: packIn(s.dir), Parallelism: 3, KeyGroups: 8}))(t)
	var decoded, read [3]int64
	await := func(rows int64) {
		testenv.Eventually(t, "the metrics", func() bool {
			decoded, read = [3]int64{}, [3]int64{}
			for _, r := range c.Jobs.SubtasksOf(id) {
				if strings.HasSuffix(string(r.Operator), " fields") {
					decoded[r.Subtask.Index] = r.In
				} else if strings.HasSuffix(string(r.Operator), " deal") {
					read[r.Subtask.Index] = r.In
				}
			}
			return decoded[0]+decoded[1]+decoded[2] == rows
		})
	}
	total := int64(10)
	await(total)
	for i, commit := range []func(){
		func() { s.add(60_000, manyFiles) }, func() { s.add(60_000, manyGroups) }, func() { s.remove(2, 0) },
	} {
		before, was := decoded, len(s.ids)
		commit()
		rows := int64(max(len(s.ids)-was, was-len(s.ids)))
		total += rows
		await(total)
		for k := range decoded {
			// A subtask that is slow gets less, so the shares are not certain.
			if got := decoded[k] - before[k]; got == rows || i < 2 && read[k] > 100 {
				t.Errorf("commit %d: subtask %d got %d of %d rows, and its source emitted %d", i, k, got, rows, read[k])
			}
		}
	}
	rig.Check(t, stopWhenCaughtUp(t.Context(), c, id))
	s.check()
}

// Deletes closely follow the large commits of their rows, while the job is killed and rescaled.
func TestSharedCommitsWithKills(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	for seed := range seeds(t, 1) {
		s, r := newSharedTable(t), rand.New(rand.NewPCG(seed, 4))
		s.run(run{Parallelism: 3})
		for step, parallelism := range []int{2, 1, 4} {
			s.add(60_000, manyGroups)
			s.remove(7, int64(step))
			s.add(60_000, manyFiles)
			s.remove(10_000, 1)
			for range 2 {
				s.run(run{Parallelism: parallelism, KillAfter: time.Duration(1+r.IntN(300)) * time.Millisecond})
			}
			s.run(run{Parallelism: parallelism})
		}
		s.check()
	}
}
