package jobs

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

const (
	numbersTable = "CREATE TABLE n (v BIGINT, text STRING) WITH ('connector' = 'kafka', 'topic' = 'n');\n"
	sumView      = "CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v FROM n;\n"
	maxView      = "CREATE MATERIALIZED VIEW s.max AS SELECT max(v) AS v FROM n WHERE v > 0;\n"
	copySink     = "steps: [{select: [v]}]\nsink: {delta: s.copy}\n"
	numbersFlow  = "flow: copy\nsource: {kafka: {topic: n, fields: {v: long}}}\n" + copySink
)

// A numbersProject reads the topic n, on a cluster that can be killed.
type numbersProject struct {
	folder
	home         folder
	rest, broker string
	cluster      *rig.Process
}

func newNumbersProject(t *testing.T) *numbersProject {
	t.Parallel()
	p := &numbersProject{folder: newFolder(t), home: newFolder(t), rest: rig.FreeAddress(t), broker: rig.FreeAddress(t)}
	// Tests of erasures read the reports of those that are not proved.
	p.Write("weir.yaml",
		fmt.Sprintf("project: p\nerasure: warn\ntopics: {n: {partitions: 1}}\nenvironments: {prod: {cluster: %q}}\n", p.rest))
	p.start()
	return p
}

func (p *numbersProject) start(env ...string) {
	home := p.home
	home.Env = slices.Concat(home.Env, env)
	p.cluster = home.dev("--listen", p.rest, "--broker-listen", p.broker)
	if env == nil {
		p.cluster.REST()
	}
}

func (p *numbersProject) prod(args ...string) string {
	p.Helper()
	return p.Weir(append(args, "--env", "prod")...)
}

// apply applies the project, and follows its advice to --accept as rig.Accepting does.
func (p *numbersProject) apply(flags ...string) string {
	p.Helper()
	return p.Apply(append(flags, "--env", "prod")...)
}

// killedAt repeats a command until the cluster dies at a fault point, and then starts the cluster again.
func (p *numbersProject) killedAt(point failpoint.Point, args ...string) {
	p.Helper()
	if args[0] == "apply" {
		plan, _ := p.Try("", append(args, "--dry-run", "--env", "prod")...) // it fails for a new exception
		args = slices.Concat(args, rig.Accepts(plan, args))
	}
	p.cluster.Kill()
	p.start("WEIR_FAILPOINT=" + string(point))
	testenv.Within(p, testenv.Patience, "the kill", func() error {
		command := p.Start(append(args, "--env", "prod")...)
		defer command.Kill()
		select {
		case <-p.cluster.Done():
			return nil
		case <-command.Done():
			return fmt.Errorf("the command has ended: %s", command.Output())
		}
	})
	p.start()
}

func (p *numbersProject) send(records ...string) {
	p.Helper()
	_, err := p.Try(strings.Join(records, "\n"), "topic", "write", "n", "--env", "prod")
	rig.Check(p, err)
}

// sums waits until the column v of some tables of the database s has these sums.
func (p *numbersProject) sums(want string, tables ...string) {
	p.Helper()
	testenv.Within(p, testenv.Patience, "the sums of "+strings.Join(tables, ", "), func() error {
		var got []string
		for _, name := range tables {
			t, err := p.table(name)
			if err != nil {
				return err
			}
			got = append(got, fmt.Sprint(p.sumOf(t.Latest())))
		}
		if strings.Join(got, " ") != want {
			return fmt.Errorf("got %v, want %s", got, want)
		}
		return nil
	})
}

func (p *numbersProject) table(name string) (*deltalake.Table, error) {
	store := deltalake.NewFolderStore(p.home.Path("weir-data/lake/s/" + name))
	return deltalake.Open(p.Context(), store, deltalake.TableOptions{})
}

func (p *numbersProject) sumOf(s *deltalake.Snapshot) (sum int64) {
	for b, err := range s.Scan(p.Context(), deltalake.ScanOptions{}) {
		rig.Check(p, err)
		for _, v := range b.Column("v").Longs[:b.Len] {
			sum += v
		}
	}
	return sum
}

// expire deletes the records of the topic, as retention does.
func (p *numbersProject) expire() {
	cl, err := kgo.NewClient(kgo.SeedBrokers(p.broker))
	rig.Check(p, err)
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(p.Context(), "n")
	rig.Check(p, err)
	deleted, err := kadm.NewClient(cl).DeleteRecords(p.Context(), ends.Offsets())
	rig.Check(p, err)
	rig.Check(p, deleted.Error())
}

func (p *numbersProject) rename(from, to string) { rig.Check(p, os.Rename(p.Path(from), p.Path(to))) }

// letters waits until a job has so many pending dead letters.
func (p *numbersProject) letters(job string, want int) (all []flow.Refusal) {
	p.Helper()
	testenv.Within(p, testenv.Patience, "the dead letters", func() error {
		out, err := p.Try("", "errors", "list", job, "-o", "json", "--env", "prod")
		if all = nil; err == nil && (json.Unmarshal([]byte(out), &all) != nil || len(all) != want) {
			err = fmt.Errorf("got %s, want %d", out, want)
		}
		return err
	})
	return all
}

// The topic has lost its records, so only the state can give these sums.
func TestRenamesKeepStateAndRows(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("sum.sql", numbersTable+sumView)
	p.Write("twice.sql", "CREATE MATERIALIZED VIEW s.twice AS SELECT 2 * sum(v) AS v FROM s.sum")
	p.Write("copy.yaml", numbersFlow)
	p.apply()
	p.send(`{"v": 1}`, `{"v": 2}`)
	p.sums("3 6 3", "sum", "twice", "copy")
	p.expire()

	p.rename("sum.sql", "total.sql")
	p.Edit("total.sql", "s.sum", "s.total")
	p.Edit("twice.sql", "s.sum", "s.total")
	p.Edit("copy.yaml", "flow: copy", "flow: log")
	if got, want := p.steps("--dry-run"), "rename s.total!, rename copy, change sum, change twice"; got != want {
		t.Fatalf("the plan is %q, want %q", got, want)
	}
	p.killedAt(failpoint.DeltaAfterPut, "apply", "--yes")
	p.send(`{"v": 10}`)
	p.apply("--yes")
	p.sums("13 26 13", "total", "twice", "copy")
	if _, err := p.table("sum"); err == nil {
		t.Error("the old name still has a table")
	}
	shows(t, p.prod("list"), "total (was sum)", "log (was copy)")
	p.prod("checkpoint", "total")
	p.prod("verify", "s.twice")

	// A rename that is neither recognized nor declared must not cost a reader its history.
	p.Edit("total.sql", "s.total AS SELECT sum(v)", "s.other AS SELECT max(v)")
	p.Edit("twice.sql", "s.total", "s.other")
	p.Refuses("{s.other: s.total} to weir.yaml, or accept the loss with --lose-history s.twice",
		"apply", "--yes", "--env", "prod")
	p.Edit("total.sql", "s.other AS SELECT max(v)", "s.total AS SELECT sum(v)")
	p.Edit("twice.sql", "s.other", "s.total")

	// With a change, the rename must be declared. The way back needs no declaration.
	p.Edit("total.sql", "s.total AS SELECT sum(v)", "s.more AS SELECT sum(v) + 100")
	p.Edit("twice.sql", "s.total", "s.more")
	shows(t, p.steps("--dry-run"), "release s.total")
	p.Edit("weir.yaml", "topics:", "renamed: {s.more: s.total}\ntopics:")
	p.apply()
	p.sums("113 226", "more", "twice")
	p.apply("--revision", "2", "--yes")
	p.send(`{"v": 20}`)
	p.sums("33 66 33", "sum", "twice", "copy")
}

// The view s.looked is the only copy of what it has looked up, and the column is renamed two jobs above it.
func TestColumnRenamedUpstreamKeepsItsValues(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	upstream := func(column string) {
		p.Write("a.sql", numbersTable+
			"CREATE MATERIALIZED VIEW s.max AS SELECT text, max(v) AS "+column+" FROM n GROUP BY text")
		p.Write("b.sql", "CREATE MATERIALIZED VIEW s.copy AS SELECT * FROM s.max")
	}
	upstream("v")
	p.apply()
	p.send(`{"v": 1, "text": "a"}`, `{"v": 5, "text": "a"}`)
	p.sums("5", "copy")
	p.Write("c.sql", numbersTable+`CREATE MATERIALIZED VIEW s.looked AS SELECT m.*
FROM (SELECT text, PROCTIME() AS p FROM n) AS e JOIN s.copy FOR SYSTEM_TIME AS OF e.p AS m ON e.text = m.text`)
	p.apply()
	p.sums("10", "looked")
	p.expire()

	upstream("most")
	p.apply()
	upstream("v")
	p.killedAt(failpoint.DeltaAfterPut, "apply")
	p.send(`{"v": 2, "text": "a"}`)
	p.apply()
	p.sums("15", "looked")
}

func TestViewsMoveBetweenJobs(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("a.sql", numbersTable+sumView+maxView)
	p.apply()
	p.send(`{"v": 1}`, `{"v": 2}`)
	p.sums("3 2", "sum", "max")
	for i, files := range [][2]string{{sumView, maxView}, {maxView, sumView}, {sumView + maxView}, {maxView, sumView}} {
		p.Write("a.sql", numbersTable+files[0])
		if p.Write("b.sql", numbersTable+files[1]); files[1] == "" {
			rig.Check(t, os.Remove(p.Path("b.sql")))
		}
		if i == 1 {
			p.killedAt(failpoint.DeltaBeforePut, "apply", "--yes")
		}
		p.apply("--yes")
		p.send(`{"v": 2}`)
		p.sums(fmt.Sprint(5+2*i, " 2"), "sum", "max")
	}
	for _, name := range []string{"sum", "max"} {
		table, err := p.table(name)
		rig.Check(t, err)
		var before int64
		for version := range table.Latest().Version() + 1 {
			s, err := table.At(t.Context(), version)
			rig.Check(t, err)
			if p.sumOf(s) < before {
				t.Errorf("version %d of s.%s has %d after %d", version, name, p.sumOf(s), before)
			}
			before = p.sumOf(s)
		}
	}

	p.expire()
	p.rename("b.sql", ".b")
	p.apply("--yes")
	shows(t, p.prod("status"), "no longer updated: s.sum")
	query := p.Start("sql", "SELECT * FROM s.sum", "--env", "prod")
	rig.Check(t, query.Wait())
	shows(t, query.Output(), "s.sum is no longer updated")
	p.rename(".b", "b.sql")
	p.apply()
	p.send(`{"v": 4}`)
	p.sums("15 4", "sum", "max")
	if table, err := p.table("sum"); err != nil || table.Latest().Metadata().Description != "" {
		t.Errorf("the view is back, and still has its mark (%v)", err)
	}

	p.rename("b.sql", ".b")
	p.Write("a.sql", numbersTable+sumView+maxView)
	p.Refuses("--lose-history s.sum", "apply", "--yes", "--env", "prod")
	p.apply("--yes", "--lose-history", "s.sum")
	p.sums("4 4", "sum", "max")
	p.applies("")
}

func TestSkippedRecordStaysSkipped(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("a.sql", numbersTable+sumView+maxView)
	p.Write("copy.yaml", numbersFlow)
	p.apply()
	p.prod("errors", "skip", "a", "--source", "n", "--split", "0", "--offset", "1")
	p.prod("errors", "skip", "copy", "--source", "source", "--split", "0", "--offset", "1")
	p.send(`{"v": 1}`, `{"v": 100}`, `{"v": 2}`) // a valid record, so that reading it would show
	p.sums("3 2 3", "sum", "max", "copy")

	p.Write("a.sql", numbersTable+strings.Replace(sumView, "sum(v)", "sum(10 * v)", 1))
	p.Write("b.sql", strings.ReplaceAll(numbersTable+maxView, " n ", " other "))
	p.Edit("copy.yaml", "flow: copy", "flow: log")
	p.apply("--yes")
	p.prod("rebuild", "s.copy", "--yes")
	p.send(`{"v": 4}`)
	p.sums("70 4 7", "sum", "max", "copy")
	shows(t, p.prod("verify", "s.max"), "1 skipped or corrected")

	p.prod("cancel", "a")
	p.prod("run", "a.sql", "--fresh")
	p.sums("1070", "sum")
}

func TestDeadLettersReachViewsOnce(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics: {", "topics: {letters: {partitions: 1}, ")
	p.Write("a.sql", "SET 'errors' = 'kafka'; SET 'errors.topic' = 'letters';"+numbersTable+sumView+
		"CREATE MATERIALIZED VIEW s.cast AS SELECT CAST(text AS BIGINT) AS v FROM n")
	p.apply()
	p.send(`{"v": 1, "text": "1"}`, `{"v": "ten"}`, `{"v": 2, "text": "two"}`, `{"v": "hundred"}`)
	correction := func(pending int, offset int64, record string) []string {
		all := p.letters("a", pending)
		i := slices.IndexFunc(all, func(x flow.Refusal) bool { return x.Offset == offset })
		if record == "" {
			record = strings.Replace(all[i].Record, "two", "20", 1)
		}
		return []string{"errors", "replay", "a", all[i].ID, "--record", record}
	}
	replays := func(args []string, left int) { // the job may be restarting, and a killed replay may have been recorded
		testenv.Within(t, testenv.Patience, "the replay", func() error {
			_, err := p.Try("", append(args, "--env", "prod")...)
			if err != nil && strings.Contains(err.Error(), "no pending dead letter") {
				return nil
			}
			return err
		})
		p.letters("a", left)
	}
	p.sums("3 1", "sum", "cast")
	ten := correction(3, 1, `{"v": 10, "text": "0"}`)
	p.killedAt(failpoint.DeltaBeforePut, ten...)
	replays(ten, 2)
	replays(correction(2, 2, ""), 1)
	p.sums("13 21", "sum", "cast")
	p.prod("verify", "s.sum")

	// The rebuild keeps both corrections, and writes a second letter only for the record that is still bad.
	p.Edit("a.sql", "CAST(text", "2 * v + CAST(text")
	p.apply()
	p.sums("13 47", "sum", "cast")
	replays(correction(2, 3, `{"v": 100, "text": "0"}`), 0)
	p.sums("113 247", "sum", "cast")

	// A rebuild that accepts a record makes its letter obsolete.
	p.send(`{"v": 1000, "text": "x"}`)
	p.letters("a", 1)
	p.Edit("a.sql", "CAST(text AS BIGINT)", "0")
	p.apply()
	p.Refuses("pending", "errors", "replay", "a", "--env", "prod")
	p.sums("1113 2226", "sum", "cast")
}

// The fresh job accepts one of the two records that had letters, and rejects the other again.
func TestOldLettersDoNotCountAfterAFreshStart(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics: {", "topics: {letters: {partitions: 1}, ")
	p.Write("a.sql", "SET 'errors' = 'kafka'; SET 'errors.topic' = 'letters';"+
		strings.Replace(numbersTable, "BIGINT", "TINYINT", 1)+
		"CREATE MATERIALIZED VIEW s.sum AS SELECT sum(CAST(v AS BIGINT)) AS v FROM n")
	p.apply()
	p.send(`{"v": 1}`, `{"v": 1000}`, `{"v": "ten"}`)
	old := p.letters("a", 2)
	p.prod("cancel", "a", "--delete-checkpoints")
	p.Edit("a.sql", "TINYINT", "INT")
	p.apply("--yes")
	p.letters("a", 3)
	p.applies("")
	p.Refuses("pending", "errors", "replay", "a", old[0].ID, "--env", "prod")
	p.prod("errors", "replay", "a", old[1].ID, "--record", `{"v": 10}`)
	p.letters("a", 1)
	p.sums("1011", "sum")
}

func TestRenamesWithOtherChanges(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	const insert = "CREATE TABLE o (v BIGINT) WITH ('connector' = 'delta', 'table' = 's.out');" +
		"INSERT INTO o SELECT v FROM n;"
	p.Write("a.sql", numbersTable+insert+"CREATE MATERIALIZED VIEW s.log AS SELECT v FROM n;")
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v FROM s.log")
	p.Write("copy.yaml", "flow: copy\nsource: {delta: {table: s.log, fields: {v: long}}}\n"+copySink)
	p.apply()
	p.send(`{"v": 1}`)
	p.sums("1 1 1", "sum", "copy", "out")
	renameLog := func(from, to string) {
		for _, file := range []string{"a.sql", "b.sql", "copy.yaml"} {
			p.Edit(file, from, to)
		}
	}

	// A view and the view over it are renamed at once.
	renameLog("s.log", "s.events")
	p.Edit("b.sql", "s.sum", "s.total")
	p.Refuses("cannot be applied alone", "apply", "--select", "a", "--yes", "--env", "prod")
	p.applies("rename s.events!, rename s.total!, change a, change copy, change b")
	p.send(`{"v": 2}`)
	p.sums("3 3 3", "total", "copy", "out")

	// The readers of its appends are rebuilt with it.
	renameLog("s.events", "s.rows")
	p.Edit("a.sql", "AS SELECT v FROM", "AS SELECT 10 * v AS v FROM")
	p.Edit("weir.yaml", "topics:", "renamed: {s.rows: s.events}\ntopics:")
	p.apply("--yes")
	p.sums("30 30 3", "total", "copy", "out")

	// A new job gets the name that a renamed one had.
	p.rename("b.sql", "c.sql")
	p.applies("rename b")
	p.Write("b.sql", numbersTable+maxView)
	p.applies("create b-2")
	p.send(`{"v": 4}`)
	p.sums("70 4", "total", "max")

	p.Edit("a.sql", insert, "")
	p.Write("b.sql", numbersTable+maxView+insert)
	shows(t, p.apply("--dry-run"), "s.out can get the rows")
	p.Refuses("consent with --accept s.out", "apply", "--env", "prod", "--yes")
	p.prod("apply", "--accept", "s.out")
}
