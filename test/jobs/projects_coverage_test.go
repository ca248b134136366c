package jobs

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// coverage waits until the status has these coverages for some tables of the database s, each as its state and the
// columns of its exceptions. It returns the exceptions of the first.
func (p *numbersProject) coverage(want string, tables ...string) (first []api.CoverageException) {
	p.Helper()
	testenv.Within(p, testenv.Patience, "the coverage", func() error {
		out, _ := p.Try("", "status", "-o", "json", "--env", "prod")
		var status struct{ Projects [1]api.ProjectStatus }
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		var got []string
		for i, table := range tables {
			for _, d := range status.Projects[0].Datasets {
				if d.Dataset.Name != "s."+table || d.Coverage == nil {
					continue
				}
				got = append(got, string(d.Coverage.State))
				for _, e := range d.Coverage.Exceptions {
					got[len(got)-1] += fmt.Sprint(e.Columns)
				}
				if i == 0 {
					first = d.Coverage.Exceptions
				}
			}
		}
		if strings.Join(got, " ") != want {
			return fmt.Errorf("got %v, want %s", got, want)
		}
		return nil
	})
	return first
}

func TestCoverageIsStoredInheritedAndCleared(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	totals := func(more string) {
		p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v"+more+" FROM n")
	}
	totals("")
	p.Write("b.sql", `CREATE MATERIALIZED VIEW s.copy AS SELECT * FROM s.sum;
CREATE MATERIALIZED VIEW s.twice AS SELECT 2 * v AS v FROM s.sum`)
	p.apply()
	p.send(`{"v": 1}`, `{"v": 5}`)
	p.sums("6 6 12", "sum", "copy", "twice")
	p.coverage("exact exact exact", "sum", "copy", "twice")
	p.expire()

	totals(", count(*) AS records")
	if plan := p.apply("--yes"); !strings.Contains(plan, "new exception: records: exact only") {
		t.Errorf("the plan does not name the exception:\n%s", plan)
	}
	first := p.coverage("limited[records] limited[records] exact", "sum", "copy", "twice")
	described := p.prod("sql", "-o", "csv", "DESCRIBE EXTENDED s.copy")
	if !strings.Contains(described, "Coverage,limited") || !strings.Contains(described, "inherited from s.sum") {
		t.Errorf("DESCRIBE EXTENDED has no exception:\n%s", described)
	}

	// The time of the exception outlasts the cluster and a later change, and its column is followed through a rename.
	p.cluster.Kill()
	p.start()
	totals(", count(*) AS seen")
	p.apply("--yes")
	later := p.coverage("limited[seen] limited[seen] exact", "sum", "copy", "twice")
	if first[0].Since.IsZero() || !later[0].Since.Equal(first[0].Since) {
		t.Errorf("the exception %v has become %v", first, later)
	}

	p.send(`{"v": 2}`)
	p.sums("8", "sum")
	p.prod("rebuild", "s.sum", "--yes", "--lose-history", "s.sum")
	p.sums("2 4", "sum", "twice")
	p.coverage("limited[] limited[] limited[]", "sum", "copy", "twice")

	p.Write("a.sql", "CREATE MATERIALIZED VIEW s.sum AS SELECT sum(id) AS v FROM range(4)")
	p.apply("--yes")
	p.sums("6 12", "sum", "twice")
	p.coverage("exact exact exact", "sum", "copy", "twice")
}

func TestAChangedFlowHasAnExceptionUntilItIsRebuilt(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("copy.yaml", numbersFlow)
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v FROM s.copy")
	p.apply()
	p.send(`{"v": 1}`)
	p.sums("1 1", "copy", "sum")
	p.coverage("exact exact", "copy", "sum")

	p.Write("copy.yaml", strings.Replace(numbersFlow, "[v]", "{v: v * 10}", 1))
	p.apply()
	p.send(`{"v": 2}`)
	p.sums("21 21", "copy", "sum")
	p.coverage("limited[v] limited[v]", "copy", "sum")

	p.prod("rebuild", "s.copy", "--yes")
	p.sums("30 30", "copy", "sum")
	p.coverage("exact exact", "copy", "sum")
}

func TestStrictCoverageNeedsTheNameOfEachDataset(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("copy.yaml", numbersFlow)
	p.Write("a.sql", numbersTable+sumView)
	p.prod("apply")
	p.send(`{"v": 1}`)
	p.sums("1 1", "copy", "sum")
	p.expire()

	p.Write("copy.yaml", strings.Replace(numbersFlow, "[v]", "{v: v * 10}", 1))
	p.Write("a.sql", numbersTable+strings.Replace(sumView, "FROM n", "FROM n WHERE v > 1", 1))
	for accepted, want := range map[string]string{"s.sum": "--accept s.copy", "s.copy": "--accept s.sum", "s.cpy": "did you mean"} {
		out, err := p.Try("", "apply", "--yes", "--accept", accepted, "--env", "prod")
		if err == nil || !strings.Contains(out+err.Error(), want) {
			t.Errorf("with %s: got %v, want %q in\n%s", accepted, err, want, out)
		}
	}
	p.coverage("exact exact", "copy", "sum")
	p.prod("apply", "--accept", "s.sum,s.copy")
	p.coverage("limited[v] limited[]", "copy", "sum")
}

// A topic is usually older than the project that reads it. What it had lost by then needs consent once.
func TestRecordsThatWereGoneAtTheStartAreAcceptedOnce(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.prod("apply")
	p.send(`{"v": 100}`)
	p.expire()
	p.Write("copy.yaml", numbersFlow)
	p.Write("a.sql", numbersTable+sumView)
	out, err := p.Try("", "apply", "--env", "prod")
	if said := fmt.Sprint(out, err); err == nil || !strings.Contains(said, "--accept s.sum") || !strings.Contains(said, "--accept s.copy") {
		t.Fatalf("the new jobs need no consent: %s", said)
	}
	p.prod("apply", "--accept", "s.sum,s.copy")
	p.send(`{"v": 1}`, `{"v": 2}`)
	p.sums("3 3", "copy", "sum")
	first := p.coverage("limited[] limited[]", "sum", "copy")

	p.Write("a.sql", numbersTable+strings.Replace(sumView, "FROM n", "FROM n WHERE v > 1", 1))
	p.prod("apply")
	p.Write("copy.yaml", strings.Replace(numbersFlow, "[v]", "{v: v * 10}", 1))
	p.prod("apply", "--accept", "s.copy")
	p.prod("rebuild", "s.copy", "s.sum", "--yes")
	p.sums("30 2", "copy", "sum")
	if later := p.coverage("limited[] limited[]", "sum", "copy"); !later[0].Since.Equal(first[0].Since) {
		t.Errorf("the exception %v has become %v", first, later)
	}

	// After a start from scratch, the positions no longer account for the rows that the table has kept.
	p.expire()
	p.prod("stop", "copy")
	p.prod("run", "copy.yaml", "--fresh", "--detached")
	p.send(`{"v": 3}`)
	p.sums("60", "copy")
	if out, err = p.Try("", "rebuild", "s.copy", "--yes", "--env", "prod"); !strings.Contains(fmt.Sprint(out, err), "--lose-history") {
		t.Errorf("the rebuild would lose rows, and needs no consent: %v\n%s", err, out)
	}
}

// The plan must ask for that consent, or the apply stops when the old job no longer writes the view.
func TestMovingAContinuedViewNeedsConsentInThePlan(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	const rows, moved = "CREATE MATERIALIZED VIEW s.rows AS SELECT v FROM n;\n",
		"CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v FROM s.rows WHERE v > 1;\n"
	p.Write("a.sql", numbersTable+rows+sumView)
	p.apply()
	p.send(`{"v": 1}`, `{"v": 5}`)
	p.sums("6 6", "rows", "sum")
	p.expire()
	p.Write("a.sql", numbersTable+rows+strings.Replace(sumView, "FROM n", "FROM n WHERE v > 1", 1))
	p.apply("--yes")

	p.Write("a.sql", numbersTable+rows)
	p.Write("b.sql", moved)
	out, err := p.Try("", "apply", "--yes", "--dry-run", "--env", "prod")
	if !strings.Contains(fmt.Sprint(out, err), "--lose-history s.sum") {
		t.Fatalf("the plan needs no consent: %v\n%s", err, out)
	}
	p.apply("--yes", "--lose-history", "s.sum")
	p.sums("5", "sum")
	p.coverage("exact", "sum")
}

// The jobs stop, and both cures that their error names work.
func TestARecreatedTopicStopsItsReaders(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	kept := numbersTable + strings.Replace(sumView, "s.sum", "s.kept", 1)
	p.Write("copy.yaml", numbersFlow)
	p.Write("a.sql", numbersTable+sumView)
	p.Write("b.sql", kept)
	p.apply()
	p.send(`{"v": 1}`)
	p.sums("1 1 1", "copy", "sum", "kept")
	client, err := kgo.NewClient(kgo.SeedBrokers(p.broker))
	rig.Check(t, err)
	defer client.Close()
	must(kadm.NewClient(client).DeleteTopic(t.Context(), "n"))(t)
	must(kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "n"))(t)
	p.cluster.Kill()
	p.start()
	p.send(`{"v": 2}`)
	testenv.Within(t, testenv.Patience, "the stop", func() error {
		out, err := p.Try("", "status", "--env", "prod")
		if err == nil || strings.Count(out, "was deleted and created again") < 3 {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
	p.sums("1 1 1", "copy", "sum", "kept")

	p.Refuses("was deleted since it was read", "rebuild", "s.copy", "--yes", "--env", "prod")
	p.Refuses("was deleted since it was read", "rebuild", "s.sum", "--yes", "--env", "prod")
	p.prod("rebuild", "s.copy", "s.sum", "--yes", "--lose-history", "s.copy,s.sum")
	p.sums("2 2", "copy", "sum")

	p.Write("b.sql", strings.Replace(kept, "'n')", "'n', 'properties.auto.offset.reset' = 'earliest')", 1))
	p.apply("--yes")
	p.sums("3", "kept")
	p.coverage("unknown", "kept")
	// Its positions are those of the new topic now, and still show that the old one is gone.
	p.Refuses("was deleted since it was read", "rebuild", "s.kept", "--yes", "--env", "prod")
}

func TestCoverageWithoutAProof(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("a.sql", strings.Replace(numbersTable, "'n')", "'n', 'properties.auto.offset.reset' = 'earliest')", 1)+sumView)
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.hourly SCHEDULE EVERY 1 HOUR AS SELECT * FROM s.sum")
	p.Write("copy.yaml", strings.Replace(numbersFlow, "v: long", "v: int", 1)+"errors: {delta: s.bad}\n")
	p.apply()
	p.coverage("unknown exact", "sum", "copy")
	// The apply only starts the first refresh, which creates the view.
	p.answers("0", "SELECT count(v) FROM s.hourly", "--env", "prod")
	p.prod("sql", "REFRESH MATERIALIZED VIEW s.hourly")
	shows(t, p.prod("sql", "-o", "csv", "DESCRIBE EXTENDED s.hourly"), "Coverage,unknown")

	// The old type may have rejected records, so the table may lack rows.
	p.Edit("copy.yaml", "v: int", "v: long")
	p.apply("--yes")
	p.coverage("limited[]", "copy")
	for _, dialect := range []string{"spark", "duckdb"} {
		command := p.Start("sql", "--dialect", dialect, "DESCRIBE s.copy", "--env", "prod")
		<-command.Done()
		shows(t, command.Output(), "exception in s.copy")
	}
}

// A view has no record of its coverage during its first load, like a view of an earlier release.
func TestCoverageDuringTheFirstLoad(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics:", "external: [s.numbers]\ntopics:")
	p.Write("a.sql", strings.Replace(sumView, "FROM n", "FROM s.numbers", 1))
	p.prod("sql", "CREATE TABLE s.numbers AS SELECT 7 AS v")
	// The load never ends, because it waits to open a named pipe.
	file := must(filepath.Glob(p.home.Path("weir-data/lake/s/numbers/*.parquet")))(t)[0]
	rig.Check(t, os.Remove(file))
	rig.Check(t, syscall.Mkfifo(file, 0o600))
	defer p.cluster.Kill()
	apply := p.Start("apply", "--env", "prod")
	defer apply.Kill()
	p.coverage("unknown", "sum")
	status, err := p.Try("", "status", "--env", "prod")
	shows(t, fmt.Sprint(status, err), "Unknown coverage, because its job has not committed it yet: s.sum")
}
