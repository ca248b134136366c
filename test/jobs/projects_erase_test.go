package jobs

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/search"
)

// An erasure of many people needs consent, is blocked by a stopped job, and finishes once that runs again.
func TestEraseCommand(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, address := newFolder(t), startProduction(t)
	f.Env = append(f.Env, "WEIR_ENV=prod")
	f.Write("weir.yaml", "project: p\nerasure: warn\nexternal: [crm.people]\nidentities: {person: [crm.persons.id]}\n"+
		"environments: {prod: {cluster: '"+address+"'}}\n")
	f.Weir("sql", "create table crm.people as select 700000 + i as id from range(10010) t(i)")
	f.Write("people.sql", "CREATE MATERIALIZED VIEW silver.people AS SELECT id AS who FROM crm.people;")
	f.Refuses("is not a column of a dataset", "apply")
	f.Edit("weir.yaml", "crm.persons.id", "silver.people.who")
	f.Apply("--yes")
	f.answers("1", "select count(*) from silver.people where who = 700042")

	var people strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&people, "person=%d\n", 700_010+i)
	}
	file := newFolder(t).Write("people.txt", people.String())
	f.Refuses("leading zeros", "erase", "person=042", "--yes")
	f.Refuses("use person, or declare", "erase", "user=42", "--yes")
	f.Refuses("give --yes", "erase", "--from", file)
	if plan := f.Weir("erase", "--from", file, "--dry-run"); !strings.Contains(plan, "(10000 found)") {
		t.Errorf("the plan is\n%s", plan)
	}
	typo := newFolder(t).Write("typo.txt", "person=700001\n\nperson=70002\nperson=700003\n")
	shows(t, f.Weir("erase", "person=700004", "person=5", "--from", typo, "--dry-run"), "found for argument 2, line 3:")
	f.answers("10010", "select count(*) from crm.people")

	f.Weir("stop", "people")
	shows(t, f.Weir("erase", "person=1", "--dry-run"), "no current row was found", "weir restore people",
		"savepoint people --dispose")
	f.Refuses("weir erase --resume 1", "erase", "--from", file, "--yes")
	f.answers("10", "select count(*) from crm.people")
	f.Apply("--yes")
	report := f.Weir("erase", "--resume", "1")
	if !strings.Contains(report, "savepoint people --dispose") || !strings.Contains(report, "silver.people: time travel ends") ||
		strings.Contains(report, "applied after") {
		t.Errorf("the report is\n%s", report)
	}
	f.answers("10,700009", "select count(*), max(who) from silver.people")
	f.answers("0", "select count(*) from information_schema.statements where contains(statement, '7000' || '42')")
	f.Weir("sql", "insert into crm.people values (700042)")
	f.answers("11", "select count(*) from silver.people")
	f.Weir("verify", "silver.people")
}

// An erasure does not wait for sources that a change, a rebuild or an earlier erasure has replaced.
func TestEraseAfterRebuilds(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics: {", "identities: {person: ['topic:n.text']}\ntopics: {")
	p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW s.raw AS SELECT text, v FROM n;")
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.sum AS SELECT text, sum(v) AS v FROM s.raw GROUP BY text;"+
		"CREATE MATERIALIZED VIEW s.bare AS SELECT v FROM s.raw;")
	p.apply("--yes")
	p.send(`{"text": "zzfirst", "v": 100}`, `{"text": "zzsecond", "v": 10}`, `{"text": "other", "v": 1}`)
	p.sums("111 111", "sum", "bare")
	erase := func(person string) {
		report := p.prod("erase", "person="+person, "--yes")
		if found := p.filesWith(person); len(found) > 0 {
			t.Errorf("%s is in %v after\n%s", person, found, report)
		}
	}
	p.Edit("b.sql", "sum(v) AS v", "sum(v) AS v, max(v) AS top")
	p.apply("--yes")
	erase("zzfirst")
	p.prod("rebuild", "s.raw", "--yes")
	erase("zzsecond")
	p.send(`{"text": "other", "v": 2}`)
	p.sums("3 3", "sum", "bare")
}

// An erasure does not wait for a job that the project has removed. If that job returns, it shows no erased row.
func TestEraseAfterARemoval(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics: {", "identities: {person: ['topic:n.text']}\ntopics: {")
	p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW s.raw AS SELECT text, v FROM n;")
	const sum = "CREATE MATERIALIZED VIEW s.sum AS SELECT text, sum(v) AS v FROM s.raw GROUP BY text;"
	file := p.Write("b.sql", sum)
	p.apply("--yes")
	p.send(`{"text": "zzfirst", "v": 100}`, `{"text": "other", "v": 1}`)
	p.sums("101", "sum")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	p.apply("--yes")
	shows(t, p.prod("erase", "person=zzfirst", "--yes"), "s.raw: time travel ends", "if the job was removed")

	p.Write("b.sql", sum)
	p.apply("--yes")
	p.send(`{"text": "other", "v": 2}`)
	p.sums("3", "sum")
}

// A join by another key needs a rebuild. One erasure suffices, although other jobs read only its appends.
func TestEraseRebuildsReadersOfAppends(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics: {", "identities: {person: ['topic:n.text']}\ntopics: {")
	p.Write("a.sql", numbersTable+
		"CREATE MATERIALIZED VIEW s.joined AS SELECT l.text, r.v FROM n l JOIN n r ON l.v = r.v;")
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.copy AS SELECT * FROM s.joined;"+
		"CREATE MATERIALIZED VIEW s.again AS SELECT * FROM s.copy;")
	p.Write("c.sql", "CREATE MATERIALIZED VIEW s.total AS SELECT sum(v) AS v FROM s.joined;"+
		"CREATE MATERIALIZED VIEW s.top AS SELECT max(text) AS t, sum(v) AS v FROM s.again;")
	p.apply("--yes")
	p.send(`{"text": "zzcanary", "v": 100}`, `{"text": "other", "v": 1}`)
	p.sums("101 101", "total", "top")
	if len(p.filesWith("zzcanary")) == 0 {
		t.Fatal("before the erasure, the search finds nothing")
	}
	report := p.prod("erase", "person=zzcanary", "--yes")
	if found := p.filesWith("zzcanary"); len(found) > 0 || strings.Contains(report, "weir rebuild") {
		t.Errorf("the person is in %v after\n%s", found, report)
	}
	p.send(`{"text": "other", "v": 2}`)
	p.sums("3 3 3 3", "joined", "again", "total", "top")
	p.Edit("weir.yaml", "identities: {person: ['topic:n.text']}\n", "")
	shows(t, p.apply("--dry-run"), "topic:n.text is no longer declared as the identity person")
}

// filesWith returns the files of the cluster that have a text, without those of topics.
func (p *numbersProject) filesWith(text string) []string {
	found, err := search.Files(p.home.Dir, text)
	rig.Check(p, err)
	return slices.DeleteFunc(found, func(file string) bool { return strings.Contains(file, "/broker/") })
}

// An erasure reaches what no query shows: dead letters of each kind, samples, the query history, the rows that are kept
// for going back, a view that was removed, and the trash. Other people stay in all of them.
func TestEraseReachesCopies(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	const byPerson = " AS SELECT text, sum(v) AS v FROM n WHERE v > 0 GROUP BY text;\n"
	const retired = "CREATE MATERIALIZED VIEW s.retired" + byPerson
	flow := func(name, rest string) {
		p.Write(name+".yaml", fmt.Sprintf("flow: %s\nsource: {kafka: {topic: n, fields: {v: long, text: string}}}\n"+
			"steps: [{select: {v: v, who: text}}]\nsink: {delta: s.%[1]s}\n%s", name, rest))
	}
	p.Edit("weir.yaml", "topics: {", "external: [s.people]\nidentities: {person: ['topic:n.text', s.people.name]}\n"+
		"topics: {letters: {partitions: 1}, ")
	p.Write("a.sql", "SET 'errors' = 'kafka'; SET 'errors.topic' = 'letters';"+numbersTable+
		"CREATE MATERIALIZED VIEW s.sum"+byPerson+retired)
	flow("b", "errors: {delta: s.letters}\norigin: full")
	flow("c", "errors: {files: {path: "+p.home.Path("queue")+"}}")
	const people = "create table s.people as select 'zzcanary' as name union all select 'other'"
	p.prod("sql", "create table s.people as select 1 as v; drop table s.people;"+people+"; drop table s.people;"+people)
	p.apply("--yes")
	p.send(`{"text": "zzcanary", "v": 100}`, `{"text": "other", "v": 1}`,
		`{"text": "zzcanary", "v": "x"}`, `{"text": "zzcanary", `, `{"text": "other", "v": "x"}`)
	p.sums("101 101 101 101", "sum", "retired", "b", "c")
	for _, job := range []string{"a", "b", "c"} {
		p.letters(job, 3)
	}
	p.expire()
	p.Edit("a.sql", retired, "")
	p.Edit("a.sql", "v > 0", "v > -1")
	p.apply("--yes", "--lose-history", "s.sum")
	p.send(`{"text": "other", "v": 2}`)
	p.sums("2", "sum")
	shows(t, p.prod("info", "a"), "pinned")
	shows(t, p.prod("erase", "person=zzcanary", "--dry-run"), "s.retired (table): the project no longer writes it")
	p.Edit("weir.yaml", "[s.people]", "[s.people, s.retired]")
	p.Edit("weir.yaml", "s.people.name", "s.people.name, s.retired.text")
	p.apply("--yes")
	p.answers("100", "select v from s.b where who = 'zzcanary'", "--env", "prod")
	p.answers("3", "select sum(v) from s.b where who = 'other'", "--env", "prod")
	places := []string{
		"/_statements/", "queue/", "/s/letters/", "/_origin/", "/s/sum/", "/s/retired/", "/_trash/", "/checkpoints/",
	}
	isIn := func(person string) {
		found := p.filesWith(person)
		for _, place := range places {
			if !slices.ContainsFunc(found, func(file string) bool { return strings.Contains(file, place) }) {
				t.Errorf("%s is not in %s, but in %v", person, place, found)
			}
		}
	}
	isIn("zzcanary")

	report := p.prod("erase", "person=zzcanary", "--yes")
	shows(t, report, "topic:letters (topic)", "-s.people (trash)")
	if found := p.filesWith("zzcanary"); len(found) > 0 {
		t.Errorf("the person is in %v after\n%s", found, report)
	}
	isIn("other")
	if info := p.prod("info", "a"); strings.Contains(info, "pinned") {
		t.Errorf("the job still offers to go back:\n%s", info)
	}
	p.sums("2 1 3 3", "sum", "retired", "b", "c")
	for _, job := range []string{"a", "b", "c"} {
		p.letters(job, 1)
	}

	p.send(`{"text": "zzcanary", "v": 10}`, `{"text": "zzcanary", "v": "y"}`)
	p.sums("12 13 13", "sum", "b", "c")
	for _, job := range []string{"a", "b", "c"} {
		p.letters(job, 2)
	}
}
