package jobs

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/viewaudit"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/search"
)

func (p *numbersProject) status() (api.ProjectStatus, error) {
	client, err := api.NewClient(api.Options{Addresses: []string{p.rest}})
	if err != nil {
		return api.ProjectStatus{}, err
	}
	return client.ProjectStatus(p.Context(), "p")
}

// audited waits until the audit of the newest version of a view matches "ROWS REASON; STATE REASON".
func (p *numbersProject) audited(view, pattern string) (audit api.ViewAudit) {
	p.Helper()
	testenv.Within(p, testenv.Patience, "the audit of "+view, func() error {
		s, err := p.status()
		if err != nil {
			return err
		}
		for _, d := range s.Datasets {
			if d.Dataset.Name == "s."+view && d.Audit != nil {
				audit = *d.Audit
			}
		}
		table, err := p.table(view)
		if err != nil {
			return err
		}
		got := fmt.Sprint(audit.Rows.Outcome, " ", audit.Rows.Reason, "; ", audit.State.Outcome, " ", audit.State.Reason)
		if !regexp.MustCompile("^"+pattern).MatchString(got) || audit.Version != table.Latest().Version() {
			return fmt.Errorf("version %d of %d has %q, want %q", audit.Version, table.Latest().Version(), got, pattern)
		}
		return nil
	})
	return audit
}

// plant changes the last letter of a text in the files of a view, in place.
func (p *numbersProject) plant(view, text string) {
	p.Helper()
	files, err := filepath.Glob(p.home.Path("weir-data/lake/s/" + view + "/*.parquet"))
	rig.Check(p, err)
	for _, path := range files {
		wrong := bytes.ReplaceAll([]byte(rig.ReadFile(p, path)), []byte(text), []byte(text[:len(text)-1]+"?"))
		rig.Check(p, os.WriteFile(path, wrong, 0o600))
	}
}

const totalsView = "CREATE MATERIALIZED VIEW s.totals AS SELECT text, sum(v) AS v, count(*) AS n FROM n GROUP BY text;\n"

func TestAuditFindsPlantedRows(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("copy.sql", numbersTable+"CREATE MATERIALIZED VIEW s.copy AS SELECT v, text FROM n")
	p.Write("totals.sql", numbersTable+totalsView)
	p.Edit("weir.yaml", "topics:", "findings: warn\naudit: off\ntopics:")
	p.apply()
	p.send(`{"v": 1, "text": "quixotic"}`, `{"v": 2, "text": "b"}`, `{"v": 4, "text": "b"}`)
	p.sums("7 7", "copy", "totals")
	if out := p.prod("status"); strings.Contains(strings.ToLower(out), "audit") {
		t.Errorf("a project without a budget has audits:\n%s", out)
	}

	// The wrong row in a file.
	p.plant("copy", "quixotic")
	p.Edit("weir.yaml", "audit: off", "audit: 100%")
	p.apply()
	if audit := p.audited("copy", "failed"); audit.Rows.Differences != 2 {
		t.Errorf("one row is missing and one unexpected, but the audit is %+v", audit)
	}
	untouched := p.audited("totals", "passed ; passed")
	shows(t, p.prod("status"), "FINDING: s.copy differs from its query")
	p.Refuses("2 differ", "verify", "s.copy", "--env", "prod")
	if found, err := search.Files(p.home.Path("weir-data/checkpoints/project-audits"), "quixoti"); found != nil || err != nil {
		t.Errorf("a value of a row is in %v: %v", found, err)
	}

	p.cluster.Kill()
	p.start()
	shows(t, p.prod("status"), "weir verify s.copy --env prod")
	p.prod("rebuild", "s.copy", "--yes")
	p.audited("copy", "passed ; not_checked it does not show the groups")
	shows(t, p.prod("status"), "Nothing is broken")
	if again := p.audited("totals", "passed"); !again.At.Equal(untouched.At) {
		t.Errorf("a view that has not changed was audited at %v and at %v", untouched.At, again.At)
	}

	// The wrong accumulator. The view has the right rows until its group changes again.
	operator := regexp.MustCompile(`aggregate\S+`).FindString(p.prod("state", "list", "totals"))
	p.prod("state", "export", "totals", operator, "--to", "debug.right")
	p.prod("sql", `CREATE TABLE debug.wrong AS SELECT * REPLACE (struct_update(actor, slots := list_transform(actor.slots,
		lambda s: struct_update(s, "int" := if(s."int" = 6, 60, s."int")))) AS actor) FROM debug."right"`)
	p.prod("stop", "totals")
	p.prod("run", "totals.sql", "--detached", "--state", operator+"=debug.wrong")
	p.audited("totals", "passed ; failed")
	p.prod("verify", "s.totals")
	shows(t, p.prod("status"), "weir rebuild s.totals --env prod")
	p.Edit("weir.yaml", "findings: warn\n", "")
	p.apply()
	p.Refuses("BROKEN: s.totals differs from the state of its job", "status", "--env", "prod")
	p.prod("rebuild", "s.totals", "--yes")
	p.audited("totals", "passed ; passed")
	p.send(`{"v": 8, "text": "b"}`)
	p.sums("15 15", "copy", "totals")
	shows(t, p.prod("status"), "Audit of s.totals")
}

// Ranges that together have all keys find a wrong row, and those without it pass.
func TestAuditOfRanges(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW s.copy AS SELECT v, text FROM n")
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.keyed AS SELECT v, max(text) AS text FROM s.copy GROUP BY v;"+
		"CREATE MATERIALIZED VIEW s.keyless AS SELECT v, text, v / 3.0E0 AS third FROM s.copy")
	p.apply()
	records := []string{`{"v": 0, "text": "quixotic"}`}
	for v := range 100 {
		records = append(records, fmt.Sprintf(`{"v": %d}`, v+1))
	}
	p.send(records...)
	p.sums("5050 5050", "keyed", "keyless")
	for view, most := range map[string]int{"keyed": 1, "keyless": 2} { // the wrong row may be in another range
		for _, planted := range []bool{false, true} {
			if planted {
				p.plant(view, "quixotic")
			}
			external := sql.External{Connectors: builtin.Connectors()}
			s, err := sql.New(t.Context(), sql.Options{Lake: p.home.Path("weir-data/lake"), External: external})
			rig.Check(t, err)
			failures := 0
			for i := range 8 {
				keys := viewaudit.Range{From: (1000 + i*128) % viewaudit.Buckets, Size: 128}
				got, err := s.Audit(t.Context(), viewaudit.Request{View: "s." + view, Keys: keys})
				if got.Outcome == "failed" && got.Keys.Size == viewaudit.Buckets {
					failures++
				} else if err != nil || got.Outcome != "passed" || got.Keys != keys {
					t.Errorf("%s, %v: %+v, %v", view, keys, got, err)
				}
			}
			rig.Check(t, s.Close())
			if planted != (failures > 0) || failures > most {
				t.Errorf("%d ranges of %s fail, with a wrong row: %v", failures, view, planted)
			}
		}
	}
}

// Audits run back to back while records flow and the project is changed, rebuilt and erased.
func TestAuditRaisesNoFalseAlarm(t *testing.T) {
	testenv.Part(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics:", "audit: 100%\nidentities: {person: [\"topic:n.text\"]}\ntopics:")
	p.Write("a.sql", numbersTable+`CREATE MATERIALIZED VIEW s.latest AS SELECT v, text FROM n
		QUALIFY row_number() OVER (PARTITION BY v % 3000 ORDER BY v DESC) = 1;`+totalsView)
	// Its trees have several pages, and its floating-point sums are rounded.
	p.Write("b.sql", `CREATE MATERIALIZED VIEW s.groups PARTITIONED BY (odd) AS
		SELECT if(v % 2 = 1, 'odd', '') AS odd, sum(v) AS v, min(v) AS least, max(text) AS last, avg(v / 7.0E0) AS mean,
			count(DISTINCT v) AS kinds, stddev(v) AS spread, sum(CAST(v AS DECIMAL(20, 2))) * 2 AS twice
		FROM s.latest GROUP BY 1 HAVING count(*) > 1`)
	p.apply()

	ctx, stop := context.WithCancel(t.Context())
	var background sync.WaitGroup
	var people, batches atomic.Int64
	people.Store(7)
	defer background.Wait()
	defer stop()
	background.Go(func() {
		for v := int64(0); ctx.Err() == nil; batches.Add(1) {
			var records []string
			for range 500 {
				v++
				records = append(records, fmt.Sprintf(`{"v": %d, "text": "person%d"}`, v, v%people.Load()))
			}
			if _, err := p.Try(strings.Join(records, "\n"), "topic", "write", "n", "--env", "prod"); err != nil {
				t.Error(err)
			}
			_ = clock.Sleep(ctx, clock.Wall(), 500*time.Millisecond)
		}
	})
	// passes waits until each view has passed an audit from now on, and fails at any alarm that it sees.
	passes := func() {
		t.Helper()
		since := clock.Wall().Now()
		testenv.Within(t, 3*testenv.Patience, "audits that pass", func() error {
			s, err := p.status()
			for _, finding := range s.Findings {
				if finding.Kind == api.AuditFailed {
					rows, _ := p.Try("", "verify", finding.Datasets[0].Name, "--env", "prod")
					t.Fatalf("an alarm: %+v\n%s", finding, rows)
				}
			}
			for _, d := range s.Datasets {
				if a := d.Audit; a != nil && (a.At.Before(since) || a.Rows.Outcome != "passed" ||
					a.State.Outcome != "passed" && !a.State.Unsupported) {
					err = fmt.Errorf("%s: %+v", d.Dataset, a)
				}
			}
			return err
		})
	}
	passes()
	p.Edit("a.sql", "count(*) AS n", "count(*) AS n, max(v) AS most")
	p.Edit("b.sql", "* 2 AS twice", "* 3 AS twice")
	p.apply("--yes")
	passes()
	p.prod("rebuild", "s.latest", "--yes")
	passes()
	// The erasure would also remove the person's records that arrive meanwhile, which the query still counts.
	people.Store(6)
	for sent := batches.Load(); batches.Load() < sent+2; {
		passes()
	}
	p.prod("erase", "person=person6", "--yes")
	passes()
}

// Each of these views differs from its query, or may do so, without a fault.
func TestAuditSaysWhatItCannotCheck(t *testing.T) {
	testenv.Part(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics: {", "audit: 100%\ntopics: {last: {config: {cleanup.policy: compact}}, ")
	p.Write("c.sql", strings.Replace(numbersTable, "'n'", "'last'", 1)+"CREATE MATERIALIZED VIEW s.all AS SELECT v FROM n")
	p.Write("a.sql", "SET 'errors' = 'drop';"+numbersTable+
		"CREATE MATERIALIZED VIEW s.texts AS SELECT 1L AS v, text FROM n;"+
		"CREATE MATERIALIZED VIEW s.numbers AS SELECT v FROM n")
	p.Write("b.sql", "SET 'errors' = 'drop';"+numbersTable+totalsView)
	p.apply()
	p.send(`{"v": 1, "text": "a"}`, `{"v": "no number", "text": "b"}`, `{"v": 2, "text": "c"}`)
	p.sums("2 3 3", "texts", "numbers", "totals")
	p.audited("texts", "not_checked some records of n are bad in other fields")
	p.audited("numbers", "passed")
	_, err := p.Try(`a|{"v": 1}`, "topic", "write", "last", "--key-separator", "|", "--env", "prod")
	rig.Check(t, err)
	p.sums("1", "all")
	p.audited("all", "not_checked n cannot be read as the job read it")

	p.expire()
	p.send(`{"v": 4, "text": "a"}`)
	p.sums("7", "totals")
	p.audited("totals", "not_checked n cannot be read as the job read it; passed")
	p.Edit("b.sql", "count(*) AS n", "count(*) AS n, max(v) AS most")
	p.apply("--yes")
	p.send(`{"v": 8, "text": "a"}`)
	p.sums("15", "totals")
	p.audited("totals", "not_checked .*; not_checked")
	if out := p.prod("status"); strings.Contains(out, "differs") {
		t.Errorf("a false alarm:\n%s", out)
	}
}

func TestAuditAfterAnErasureWithAMask(t *testing.T) {
	testenv.Part(t, "projects")
	p := newNumbersProject(t)
	identities := `identities: {person: {columns: ["topic:n.text"], mask: ["topic:n.friend"]}}`
	p.Edit("weir.yaml", "topics:", "audit: 100%\n"+identities+"\ntopics:")
	table := strings.Replace(numbersTable, "text STRING", "text STRING, friend STRING, shop INT", 1)
	p.Write("a.sql", table+`CREATE MATERIALIZED VIEW s.copy AS SELECT v, text, friend FROM n;
		CREATE MATERIALIZED VIEW s.friends AS SELECT friend, sum(v) AS v FROM n GROUP BY friend`)
	p.Write("b.sql", table+"CREATE MATERIALIZED VIEW s.shops AS SELECT shop, sum(v) AS v FROM n GROUP BY shop")
	p.apply()
	p.send(`{"v": 1, "text": "ada", "shop": 1}`, `{"v": 2, "text": "bo", "friend": "ada", "shop": 1}`,
		`{"v": 4, "text": "cy", "friend": "bo", "shop": 2}`)
	p.sums("7 7 7", "copy", "friends", "shops")
	p.prod("erase", "person=ada", "--yes")
	p.send(`{"v": 8, "text": "cy", "shop": 1}`)
	p.sums("14 14 15", "copy", "friends", "shops") // a total that names nobody still counts the erased row
	p.audited("copy", "passed")
	p.audited("friends", "passed ; passed")
	p.audited("shops", "passed ; passed")
}
