package jobs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

func (p *numbersProject) declare(identity string) {
	p.Edit("weir.yaml", "topics: {", "identities: {person: "+identity+"}\ntopics: {")
}

// erases erases a person, and checks that no file outside the broker has some texts afterwards.
func (p *numbersProject) erases(person string, texts ...string) (report string) {
	p.Helper()
	report = p.prod("erase", "person="+person, "--yes")
	for _, text := range append(texts, person) {
		if found := p.filesWith(text); len(found) > 0 {
			p.Errorf("%s is in %v after\n%s", text, found, report)
		}
	}
	return report
}

// follows runs the command in the advice that a report gives for a table.
func (p *numbersProject) follows(report, table string) {
	p.Helper()
	entry := regexp.MustCompile(regexp.QuoteMeta(table) + ` \(table\): .*\n +help: .*?run weir ([^,]*),`)
	advice := entry.FindStringSubmatch(report)
	if advice == nil {
		p.Fatalf("there is no command for %s in\n%s", table, report)
	}
	p.prod(append(strings.Fields(advice[1]), "--yes")...)
}

// A thousand people go in one erasure, which replaces only the files that have one of them.
func TestEraseRewritesOnlyTheFilesOfThePeople(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.turnOnArchive()
	p.declare("{columns: ['topic:n.text'], mask: ['topic:n.ref'], ignore: case}")
	p.Write("a.sql", "CREATE TABLE n (text STRING, ref STRING, v BIGINT) WITH ('connector' = 'kafka', 'topic' = 'n');"+
		"CREATE MATERIALIZED VIEW s.view AS SELECT lower(text) AS who, ref, v FROM n")
	p.Write("b.yaml", "flow: b\nsource: {kafka: {topic: n, fields: {text: string, ref: 'string?', v: long}}}\n"+
		"steps: [{select: [text, ref, v]}]\nsink: {delta: s.flow}")
	p.apply("--yes")
	archive := p.home.Path("weir-data/lake/_archive/n")
	files := func() (all []string) {
		for _, folder := range []string{"s/view", "s/flow", "_archive/n"} {
			store := deltalake.NewFolderStore(p.home.Path("weir-data/lake/" + folder))
			for _, f := range must(deltalake.Open(p.Context(), store, deltalake.TableOptions{}))(t).Latest().Files() {
				all = append(all, folder+"/"+f.Path)
			}
		}
		return all
	}
	p.send(`{"text": "other", "v": 1}`)
	p.sums("1 1", "view", "flow")
	awaitRows(t, archive, 1)
	innocent := files()
	records, request := []string{`{"text": "friend", "ref": "zzPerson7", "v": 2}`}, ""
	for i := range 1000 {
		records = append(records, fmt.Sprintf(`{"text": "zzPerson%d", "v": 10}`, i))
		request += fmt.Sprintf("person=ZZperson%d\n", i)
	}
	p.send(records...)
	p.sums("10003 10003", "view", "flow")

	report := p.prod("erase", "--from", newFolder(t).Write("people.txt", request), "--yes")
	p.sums("3 3", "view", "flow")
	awaitRows(t, archive, 2)
	after := files()
	for _, file := range innocent {
		if !slices.Contains(after, file) {
			t.Errorf("%s has nobody of them, and was replaced by\n%s", file, report)
		}
	}
	if found := slices.Concat(p.filesWith("zzPerson"), p.filesWith("zzperson")); len(found) > 0 {
		t.Errorf("the people are in %v after\n%s", found, report)
	}
}

// The record that a person's upsert has replaced does not come back from the archive.
func TestEraseLeavesATombstoneInTheArchive(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.turnOnArchive()
	p.declare("['topic:n.text']")
	p.Write("a.sql", "CREATE TABLE n (car STRING, text STRING, v BIGINT, PRIMARY KEY (car) NOT ENFORCED) WITH ("+
		"'connector' = 'upsert-kafka', 'topic' = 'n', 'key.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY');"+
		"CREATE MATERIALIZED VIEW s.cars AS SELECT * FROM n")
	p.apply("--yes")
	must(p.Try(`a={"text": "seller", "v": 100}
a={"text": "zzbuyer", "v": 10}
b={"text": "other", "v": 1}`, "topic", "write", "n", "--key-separator", "=", "--env", "prod"))(t)
	p.sums("11", "cars")
	p.erases("zzbuyer")
	p.expire()
	p.prod("rebuild", "s.cars", "--yes")
	p.sums("1", "cars")
}

// The pack of a replay has its records. Later replays work, although the erasure has deleted marks from the queue.
func TestEraseReachesReplayedLetters(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.declare("['topic:n.text']")
	p.Write("a.yaml", "flow: a\nsource: {kafka: {topic: n, fields: {text: string, v: long, n: string}}}\n"+
		"steps: [{name: shape, select: {text: text, v: v, n: 'cast(n as long)'}}]\n"+
		"sink: {delta: s.a}\nerrors: {delta: s.letters}")
	p.apply("--yes")
	p.send(`{"text": "zzfirst", "v": 10, "n": "zzsecret"}`, `{"text": "other", "v": 1, "n": "x"}`)
	letters := p.letters("a", 2)
	p.Edit("a.yaml", "cast(", "try_cast(")
	p.apply("--yes")
	for _, letter := range letters {
		if strings.Contains(letter.Record, "zzfirst") {
			p.prod("errors", "replay", "a", letter.ID)
		}
	}
	p.sums("10", "a")
	if !slices.ContainsFunc(p.filesWith("zzsecret"), func(file string) bool { return strings.Contains(file, "/packs/") }) {
		t.Fatal("before the erasure, no pack has the record")
	}
	if report := p.erases("zzfirst", "zzsecret"); strings.Contains(report, "not of this project") {
		t.Errorf("the report is\n%s", report)
	}
	p.prod("errors", "replay", "a")
	p.sums("1", "a")
	p.cluster.Kill()
	p.start()
	p.send(`{"text": "other", "v": 2, "n": "2"}`)
	p.sums("3", "a")
	p.prod("status")
}

// A view whose other rows a rebuild would change is left and named. The advice for it works, as does that for the table
// of a task and for the copy of a rescued row. A declaration does not hide a computed column.
func TestEraseAdviceWorks(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.declare("['topic:n.text']")
	p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW s.copy AS SELECT text, v FROM n;"+
		"CREATE MATERIALIZED VIEW s.drawn AS SELECT text || '!' AS who, v, rand() AS lot FROM n")
	p.Write("nightly.yaml", "dag: nightly\ntasks:\n"+
		"  upper: {sql: 'CREATE OR REPLACE TABLE s.upper AS SELECT upper(text) AS code, v FROM s.copy'}\n")
	p.apply("--yes")
	p.send(`{"text": "zzcanary", "v": 100}`, `{"text": "other", "v": 1}`)
	p.sums("101 101", "copy", "drawn")
	p.prod("dag", "run", "nightly")
	p.sums("101", "upper")
	p.Edit("weir.yaml", "n.text'", "n.text', s.upper.code")
	p.apply("--yes")

	report := p.prod("erase", "person=zzcanary", "--yes")
	shows(t, report, "could change the rows of other people", "computes its column code")
	p.sums("1 101 101", "copy", "drawn", "upper")
	p.follows(report, "s.drawn")
	p.follows(report, "s.upper")
	p.sums("1 1", "drawn", "upper")
	p.erases("zzcanary", "ZZCANARY")
}

// A copy of a row whose identity was rescued has a null in its place, so only a rebuild removes it.
func TestEraseNamesCopiesOfRescuedRows(t *testing.T) {
	testenv.Part(t, "projects") // it takes up to a minute, most of which it waits
	p := newNumbersProject(t)
	p.declare("['topic:n.who']")
	p.Write("a.yaml", "flow: a\nsource: {kafka: n}\nsink: {delta: {table: s.grown, new_fields: columns}}")
	p.apply("--yes")
	p.send(`{"who": 1, "street": "road", "v": 1}`)
	p.sums("1", "grown")
	p.Write("b.yaml", "flow: b\nsource: {delta: {table: s.grown, fields: {who: 'long?', street: string, v: long}}}\n"+
		"steps: [{select: [who, street, v]}]\nsink: {delta: s.copy}")
	p.apply("--yes")
	p.send(`{"who": "7041700931", "street": "zzheron", "v": 10}`)
	p.sums("11 11", "grown", "copy")
	report := p.prod("erase", "person=7041700931", "--yes")
	p.sums("1", "grown")
	p.follows(report, "s.copy")
	p.sums("1", "copy")
	p.erases("7041700931", "zzheron")
}

// The plan warns of a second party, and a mask that a source could not apply is refused.
func TestEraseWarnsOfSecondParties(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.declare("['topic:n.text', 'topic:n.ref']")
	p.Write("a.yaml", "flow: a\nsource: {kafka: {topic: n, fields: {text: string, ref: string}}}\n"+
		"steps: [{select: [text, ref]}]\nsink: {delta: s.a}")
	p.apply("--yes")
	shows(t, p.prod("erase", "person=1", "--dry-run"), "warning: a row of topic:n is deleted if text or ref names", "mask")
	p.Edit("weir.yaml", "['topic:n.text', 'topic:n.ref']", "{columns: 'topic:n.text', mask: 'topic:n.ref'}")
	p.Refuses("its source rejects a null", "check")
	p.Edit("a.yaml", "ref: string", "ref: 'string?'")
	p.Weir("check")
	p.Write("b.sql", "CREATE TABLE n (text STRING, ref STRING) "+
		"WITH ('connector' = 'kafka', 'topic' = 'n', 'format' = 'csv');"+
		"CREATE MATERIALIZED VIEW s.b AS SELECT * FROM n")
	p.Refuses("only records in JSON can", "check")
}

// The report names a source without the identity, and a table that only a key links to the person. Once both are
// declared, as it advises, the person is gone from the table and does not return from the source.
func TestEraseAfterDeclaringWhatItAdvises(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.declare("[s.orders.text]")
	p.Edit("weir.yaml", "topics: {", "external: [s.returns]\ntopics: {")
	p.prod("sql", "CREATE SCHEMA s; "+
		"CREATE TABLE s.returns AS FROM (VALUES (7041700931, 'zzheron'), (1, 'road')) AS t (v, why)")
	p.Write("a.yaml", "flow: a\nsource: {kafka: {topic: n, fields: {text: string, v: long}}}\n"+
		"steps: [{select: [text, v]}]\nsink: {delta: s.orders}")
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.both AS SELECT o.v, r.why FROM s.orders o JOIN s.returns r ON o.v = r.v")
	p.apply("--yes")
	p.send(`{"text": "zzcanary", "v": 7041700931}`, `{"text": "other", "v": 1}`)
	p.sums("7041700932", "both")
	shows(t, p.prod("erase", "person=zzcanary", "--dry-run"), "topic:n (topic): it has no declared identity",
		"s.returns (linked)", "declare its key as an identity")

	p.Edit("weir.yaml", "[s.orders.text]", "[s.orders.text, 'topic:n.text'], purchase: [s.returns.v]")
	p.apply("--yes")
	p.prod("erase", "person=zzcanary", "purchase=7041700931", "--yes")
	p.prod("rebuild", "s.orders", "--yes")
	p.sums("1 1 1", "orders", "returns", "both")
	if found := slices.Concat(p.filesWith("zzcanary"), p.filesWith("zzheron")); len(found) > 0 {
		t.Errorf("the person is in %v", found)
	}
}
