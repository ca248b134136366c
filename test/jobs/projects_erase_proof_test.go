package jobs

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Copies that no lineage leads to keep an erasure from being proved, and are not deleted. Once each piece of advice has
// been followed, the next erasure is proved.
func TestEraseIsProvedOnceItsAdviceIsFollowed(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	const who = "zz-canary-51"
	f, landing, moved := newFolder(t), newFolder(t), newFolder(t)
	f.Env = append(f.Env, "WEIR_ENV=prod")
	cluster := startProduction(t)
	configure := func(more, identity string) {
		f.Write("weir.yaml", "project: p\nenvironments: {prod: {cluster: '"+cluster+"'}}\n"+more+
			"\nidentities: {person: {"+identity+"}}\njobs: {orders: {checkpoint_interval: 1s}, spend: {checkpoint_interval: 1s}}")
		f.Apply("--yes")
	}
	landing.Write("a.json", `{"who":"`+who+`","n":1}`+"\n"+`{"who":"ZZ-Canary-51 ","n":2}`+"\n"+`{"who":"other","n":4}`+"\n")
	f.Write("orders.yaml", "flow: orders\nsteps: [{select: [who, n]}]\nsink: {delta: {table: bronze.orders}}\nsource: {files: {path: '"+landing.Dir+
		"', format: json, watch: 1s, after: move, move_to: '"+moved.Dir+"', fields: {who: string, n: long}}}")
	f.Write("spend.sql", "CREATE MATERIALIZED VIEW gold.spend AS SELECT who, sum(n) AS n FROM bronze.orders GROUP BY who")
	configure("", "columns: [bronze.orders.who]")
	f.answers("7", "select sum(n) from gold.spend")
	testenv.Eventually(t, "the input is moved", func() bool {
		_, err := os.Stat(filepath.Join(moved.Dir, "a.json"))
		return err == nil
	})
	f.Weir("sql", "create table adhoc.copy as select * from bronze.orders where n <> 2")
	f.Weir("sql", "create table adhoc.codes as select 'ZZ-CANARY' || '-51' as code")

	erase := func() (e api.Erasure, doubts []string, err error) {
		_, err = f.Try("", "erase", "person="+who, "--yes")
		var all api.Erasures
		rig.Check(t, json.Unmarshal([]byte(f.Weir("erase", "--report", "-o", "json")), &all))
		e = all.Erasures[len(all.Erasures)-1]
		for _, found := range e.Search.Found {
			if !found.Unrelated {
				doubts = append(doubts, strings.TrimSpace(found.Name+" "+found.Column+" "+found.Spelling))
			}
		}
		if e.Search.Unsearched != nil || e.Finished.IsZero() {
			t.Errorf("the erasure is %+v", e)
		}
		slices.Sort(doubts)
		return e, slices.Compact(doubts), err
	}
	e, doubts, err := erase()
	report := f.Weir("erase", "--report")
	for _, want := range []string{
		"adhoc.codes code case", "adhoc.copy who", "bronze.orders who blanks,case", "gold.spend who blanks,case",
		"state:spend keys blanks,case", "files:" + moved.Dir + " who",
	} {
		if !slices.Contains(doubts, want) {
			t.Errorf("%q is not among %q", want, doubts)
		}
	}
	if err == nil || e.Proved || strings.Contains(strings.ToLower(report), who) {
		t.Errorf("by default, got %v, proved %v, and the report\n%s", err, e.Proved, report)
	}
	for line := range strings.Lines(report) {
		if strings.HasPrefix(line, "  gold.spend: ") && (strings.Contains(line, "purge") || !strings.Contains(line, "NOT CLEAN")) {
			t.Errorf("a view that still has the person is reported as %s", line)
		}
	}
	f.answers("5", "select sum(n) from adhoc.copy")

	const settings = "external: [adhoc.copy]"
	columns := "columns: [bronze.orders.who, adhoc.copy.who, 'files:" + landing.Dir + ".who'], ignore: [case, blanks]"
	configure(settings, columns)
	rig.Check(t, os.Remove(filepath.Join(moved.Dir, "a.json")))
	e, doubts, err = erase()
	if err == nil || e.Proved || !slices.Equal(doubts, []string{"adhoc.codes code"}) {
		t.Errorf("with one place left: got %v and %q\n%s", err, doubts, f.Weir("erase", "--report", "2"))
	}

	configure(settings, columns+", unrelated: [adhoc.codes.code]")
	e, _, err = erase()
	if err != nil || !e.Proved {
		t.Errorf("after all advice: got %v\n%s", err, f.Weir("erase", "--report", "3"))
	}
	f.answers("4", "select sum(n) from gold.spend")
	f.answers("4", "select sum(n) from adhoc.copy")
	f.answers("1", "select count(*) from adhoc.codes")
	t.Log(f.Weir("erase", "--report"))
}

// The first erasure that a new user tries is proved, before and after the starter's DAG has run.
func TestEraseInTheStarterIsProved(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := newFolder(t)
	f.Weir("init", "shop")
	f = f.below("shop")
	f.Env = append(f.Env, "WEIR_JOB_MANAGER="+f.dev().REST())
	f.answers("true", "select count(*) > 0 from gold.revenue")
	for _, customer := range []string{"ada@example.com", "ben@example.com"} {
		report := f.Weir("erase", "customer="+customer, "--yes")
		if !strings.Contains(report, "\nProved: ") || strings.Contains(report, "no current row") {
			t.Errorf("the report is\n%s", report)
		}
		f.Weir("dag", "run", "nightly")
	}
}
