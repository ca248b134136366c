package jobs

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// configure replaces a part of weir.yaml.
func (p *numbersProject) configure(old, now string) {
	text, err := os.ReadFile(p.Path("weir.yaml"))
	rig.Check(p, err)
	p.Write("weir.yaml", strings.Replace(string(text), old, now, 1))
}

func TestStuckReadersGoOnWhenTheySkipCommits(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.configure("topics:", "external: [s.events]\ntopics:")
	p.prod("sql", "CREATE SCHEMA s; CREATE TABLE s.events AS SELECT 1::BIGINT AS v")
	readers := func(hint, option string) {
		p.Write("a.sql", "CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v FROM STREAM s.events "+hint)
		p.Write("copy.yaml", "flow: copy\nsource: {delta: {table: s.events, fields: {v: long}"+option+"}}\n"+copySink)
	}
	readers("", "")
	p.apply()
	p.sums("1 1", "sum", "copy")
	p.coverage("exact exact", "sum", "copy")
	p.prod("sql", "UPDATE s.events SET v = 100; INSERT INTO s.events VALUES (2)")
	testenv.Within(p, testenv.Patience, "both failures", func() error {
		out, _ := p.Try("", "status", "--env", "prod")
		if !strings.Contains(out, "'changes' = 'skip'") || !strings.Contains(out, "changes: skip") {
			return errors.New(out)
		}
		return nil
	})

	readers("/*+ OPTIONS('changes' = 'skip') */", ", changes: skip")
	p.apply()
	p.sums("3 3", "sum", "copy")
	for _, table := range []string{"sum", "copy"} {
		e := p.coverage("limited[]", table)
		if e[0].Cause != coverage.SkippedCommits {
			t.Errorf("%s has the exception %v", table, e)
		}
	}
}

// ids waits until a topic has one record for each id from 1 to last.
func (p *numbersProject) ids(topic string, last int) {
	p.Helper()
	var want []int
	for id := range last {
		want = append(want, id+1)
	}
	testenv.Within(p, testenv.Patience, "the ids in "+topic, func() error {
		var got []int
		out := p.prod("topic", "read", topic)
		for _, match := range regexp.MustCompile(`"id":(\d+)`).FindAllStringSubmatch(out, -1) {
			id, _ := strconv.Atoi(match[1])
			got = append(got, id)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("got %v, want 1 to %d", got, last)
		}
		return nil
	})
}

func TestTopicsBehindAViewGetEachRecordOnceAcrossRebuilds(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.configure("topics: {", "topics: {a: {}, b: {}, ")
	view := func(value string) {
		p.Write("view.sql", numbersTable+"CREATE MATERIALIZED VIEW s.rows AS SELECT v AS id, "+value+" AS v FROM n")
	}
	sinks := func(hint, option string) {
		p.Write("a.sql", "CREATE TABLE a (id BIGINT, v BIGINT) WITH ('connector' = 'kafka', 'topic' = 'a');"+
			"INSERT INTO a SELECT id, v FROM s.rows "+hint)
		p.Write("b.yaml", "flow: b\nsource: {delta: {table: s.rows"+option+"}}\nsink: {kafka: {topic: b}}\n")
	}
	sent := 0
	send := func() {
		sent++
		p.send(fmt.Sprintf(`{"v": %d}`, sent))
	}
	check := func() {
		t.Helper()
		send() // after which nothing that is repeated can still be on its way
		p.ids("a", sent)
		p.ids("b", sent)
	}
	view("v")
	sinks("", "")
	p.apply()
	check()
	out, err := p.Try("", "rebuild", "s.rows", "--yes", "--env", "prod")
	if !strings.Contains(fmt.Sprint(out, err), "new_rows_by") {
		t.Errorf("the refusal does not name the option: %s %v", out, err)
	}

	// The job of the view is stopped, so only the commit that replaces its rows has these records.
	p.prod("stop", "view")
	send()
	send()
	view("v * 10")
	sinks("/*+ OPTIONS('new_rows_by' = 'id') */", ", new_rows_by: [id]")
	p.apply()
	check()
	p.sums("100", "rows")

	rebuild := p.Start("rebuild", "s.rows", "--yes", "--env", "prod")
	for running := true; running; send() {
		select {
		case <-rebuild.Done():
			running = false
		default:
		}
	}
	out = rebuild.Output()
	if !strings.Contains(out, "follows the replacement") {
		t.Errorf("the rebuild: %s", out)
	}
	check()
}

// Only the view that stays in its job has a log of the versions.
func TestARebuildThroughALookupWithoutALogIsNotCalledExact(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.configure("topics:", "external: [s.prices]\ntopics:")
	p.prod("sql", "CREATE SCHEMA s; CREATE TABLE s.prices AS SELECT 'tea' AS text, 5::BIGINT AS v")
	const join = `CREATE TABLE n (text STRING, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'n');
CREATE MATERIALIZED VIEW s.%s AS SELECT v FROM n JOIN s.prices FOR SYSTEM_TIME AS OF n.at AS p ON n.text = p.text;`
	p.Write("a.sql", fmt.Sprintf(join, "rebuilt"))
	p.Write("b.sql", fmt.Sprintf(join, "moved")+"CREATE MATERIALIZED VIEW s.other AS SELECT text FROM n")
	p.Write("copy.yaml", `flow: copy
source: {kafka: {topic: n, fields: {text: string}}}
steps: [{name: price, enrich: {by: text, table: s.prices, add: {v: "long?"}}}, {select: [text, v]}]
sink: {delta: s.copy}`)
	p.apply()
	p.send(`{"text": "tea"}`)
	p.sums("5 5 5", "rebuilt", "moved", "copy")
	p.coverage("exact exact exact", "rebuilt", "moved", "copy")

	p.prod("sql", "UPDATE s.prices SET v = 7")
	p.prod("rebuild", "s.rebuilt", "s.copy", "--yes")
	p.Write("b.sql", numbersTable+"CREATE MATERIALIZED VIEW s.other AS SELECT text FROM n")
	p.Write("c.sql", fmt.Sprintf(join, "moved"))
	p.apply("--yes")
	p.sums("5 7 7", "rebuilt", "moved", "copy")
	e := p.coverage("limited[] limited[v] exact", "moved", "copy", "rebuilt")
	if e[0].Cause != coverage.LookupVersions {
		t.Errorf("the exception is %v", e)
	}
}

// The view subtracts a copy from its table, so a version that mixes two versions of the table has a sum.
func TestADiamondBehindAnInsertIsConsistent(t *testing.T) {
	testenv.QuickPart(t, "projects")
	checkDiamond(t, "b.sql", `CREATE TABLE copy (v BIGINT) WITH ('connector' = 'delta', 'table' = 's.copy');
INSERT INTO copy SELECT v FROM s.rows`)
}

func TestADiamondBehindAFlowIsConsistent(t *testing.T) {
	testenv.QuickPart(t, "projects")
	checkDiamond(t, "b.yaml", "flow: b\nsource: {delta: {table: s.rows, fields: {v: long}}}\n"+
		"steps: [{select: [v]}]\nsink: {delta: s.copy}")
}

// checkDiamond runs a diamond in which the job b, which is in a file, writes the copy.
func checkDiamond(t *testing.T, file, text string) {
	p := newNumbersProject(t)
	p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW s.rows AS SELECT v FROM n")
	p.Write(file, text)
	p.Write("c.sql", `CREATE MATERIALIZED VIEW s.both AS SELECT v FROM s.rows UNION ALL SELECT -v FROM s.copy;
CREATE MATERIALIZED VIEW s.count AS SELECT count(*) AS v FROM s.both`)
	p.apply()
	for i := 1; i <= 6; i++ {
		p.send(`{"v": 1}`)
		p.sums(fmt.Sprint(2*i), "count")
		switch i {
		case 2:
			p.cluster.Kill()
			p.start()
		case 4: // the new reader gets the result of a sink that is idle
			p.cluster.Kill()
			p.start()
			p.prod("rebuild", "s.both", "--yes")
		}
	}
	both, err := p.table("both")
	rig.Check(t, err)
	for version := range both.Latest().Version() + 1 {
		s, err := both.At(t.Context(), version)
		rig.Check(t, err)
		if sum := p.sumOf(s); sum != 0 {
			t.Errorf("version %d has the sum %d", version, sum)
		}
	}

	// Neither another writer nor a stopped job holds the view back.
	p.prod("sql", "INSERT INTO s.copy VALUES (100)")
	p.sums("-100", "both")
	p.prod("stop", "b")
	p.send(`{"v": 1}`)
	p.sums("-99", "both")
	p.apply()
	p.sums("-100", "both")
}

// The INSERT moves to a new job, and then back to one that runs and whose step comes before that of the old writer.
func TestAMovedInsertLosesItsDeletedKeys(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.configure("topics:", "external: [s.events]\ntopics:")
	p.prod("sql", "CREATE SCHEMA s; CREATE TABLE s.events AS SELECT range AS v FROM range(1, 5)")
	const insert = `CREATE TABLE copy (v BIGINT, PRIMARY KEY (v) NOT ENFORCED)
WITH ('connector' = 'delta', 'table' = 's.copy'); INSERT INTO copy SELECT v FROM s.events`
	const other = numbersTable + "CREATE MATERIALIZED VIEW s.other AS SELECT v FROM n;"
	move := func(files map[string]string, want string) {
		t.Helper()
		for name, text := range files {
			p.Write(name, text)
		}
		out := p.apply("--yes")
		table, err := p.table("copy")
		rig.Check(t, err)
		if got := fmt.Sprint(p.sumOf(table.Latest())); got != want {
			t.Fatalf("after the apply, the sum is %s, want %s:\n%s", got, want, out)
		}
		if strings.Contains(out, "has written stay") {
			t.Errorf("the plan announces an exception that the table does not get:\n%s", out)
		}
		p.coverage("exact", "copy")
	}
	p.Write("a.sql", numbersTable+sumView+insert)
	p.apply()
	p.sums("10", "copy")
	p.prod("stop", "a")
	p.prod("sql", "DELETE FROM s.events WHERE v = 2; INSERT INTO s.events VALUES (10)")
	move(map[string]string{"a.sql": numbersTable + sumView, "b.sql": other + insert}, "18")
	move(map[string]string{"a.sql": numbersTable + sumView + insert + " WHERE v > 1", "b.sql": other}, "17")

	p.prod("sql", "DELETE FROM s.events WHERE v = 3")
	p.send(`{"v": 5}`)
	p.sums("14 5 5", "copy", "sum", "other")
}

func TestAMovedInsertKeepsRowsThatItCannotComputeAgain(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.configure("topics:", "external: [s.events]\ntopics:")
	p.prod("sql", "CREATE SCHEMA s; CREATE TABLE s.events AS SELECT 1::BIGINT AS v")
	const insert = `CREATE TABLE copy (v BIGINT, PRIMARY KEY (v) NOT ENFORCED)
WITH ('connector' = 'delta', 'table' = 's.copy');
INSERT INTO copy SELECT v FROM STREAM s.events /*+ OPTIONS('start' = 'now') */`
	p.Write("a.sql", numbersTable+sumView+insert)
	p.apply()
	p.send(`{"v": 1}`)
	p.sums("1", "sum") // a checkpoint has the position of the INSERT
	p.prod("sql", "INSERT INTO s.events VALUES (2)")
	p.sums("2", "copy")

	p.Write("a.sql", numbersTable+sumView)
	p.Write("b.sql", insert)
	out := p.apply("--yes")
	if !strings.Contains(out, "are not replaced, because s.events cannot be replayed") {
		t.Errorf("the plan does not give the reason:\n%s", out)
	}
	p.coverage("limited[]", "copy")
	p.sums("2", "copy")
}

func TestAMovedInsertNeedsConsentToCountAgain(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	const insert = `CREATE TABLE total (k INT, v BIGINT, PRIMARY KEY (k) NOT ENFORCED)
WITH ('connector' = 'delta', 'table' = 's.total'); INSERT INTO total SELECT 1, sum(v) FROM n`
	p.Write("a.sql", numbersTable+sumView+insert)
	p.apply()
	p.send(`{"v": 5}`)
	p.sums("5", "total")
	p.expire()
	p.Write("a.sql", numbersTable+sumView)
	p.Write("b.sql", numbersTable+insert)
	p.Refuses("--lose-history s.total", "apply", "--yes", "--env", "prod")
	p.apply("--yes", "--lose-history", "s.total")
	p.send(`{"v": 1}`)
	p.sums("1 6", "total", "sum")
}
