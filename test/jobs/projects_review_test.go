package jobs

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/sql/viewdiff"
	"github.com/weirstream/weir/test/rig"
)

func shows(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from\n%s", part, text)
		}
	}
}

func TestPlanAsTextAndMarkdown(t *testing.T) {
	change := api.OutputChange{
		Name: "gold.t", Way: api.WayLoseHistory, Why: "ask @ada <b>now</b>", Loses: []string{"old rows"},
		Rewrites: []string{"a lookup"}, Reads: []api.InputRead{{Input: "sales", Records: 1234567, Bytes: 3 << 20}},
		Before: &api.OutputVersion{SQL: "SELECT a, left(b, 1) AS b FROM t LEFT JOIN u USING (a);",
			Columns: []api.OutputColumn{{Name: "a", Type: "integer"}, {Name: "b", Type: "string"}}},
		After: &api.OutputVersion{SQL: "SELECT a AS c, '```' AS d FROM t LEFT JOIN u USING (a);",
			Columns: []api.OutputColumn{{Name: "c", Type: "long", From: "a"}, {Name: "d", Type: "string"}}},
	}
	step := &project.Step{Action: project.Rebuild, Kind: api.JobResource, Name: "gold", File: "gold.sql",
		Loses: change.Loses, Datasets: []api.OutputChange{change, {Name: "gold.same", Way: api.WayKeep}}}
	report := review.Report{Plan: &project.Plan{Project: "shop", Environment: "prod", Steps: []*project.Step{step}}}
	report.Diff = []viewdiff.Result{{View: "gold.t", Changed: 1, Columns: []viewdiff.Column{{Name: "d", Changed: 1}},
		Samples: []viewdiff.Sample{{Before: []*string{nil}, After: []*string{new("a|b\n`c`")}}}}}
	var text, markdown strings.Builder
	(&review.Page{W: &text}).Report(report)
	(&review.Page{W: &markdown, Markdown: true}).Report(report)
	shows(t, text.String(), `
rebuild  job     gold (gold.sql)
    unchanged: gold.same
    gold.t: lose history
        why: ask @ada <b>now</b>
        columns: renames a to c, changes c from integer to long, adds d string, drops b
        reads: sales from its start, about 1,234,567 records, 3.0 MiB
        needs consent: old rows
        rewrites history: a lookup
          SELECT
        -   a,
        -   left(b, 1) AS b
        +   a AS c,
`, "          FROM t\n          LEFT JOIN u USING (a)\n", "changed: d in 1 row\n")
	shows(t, markdown.String(), "| rebuild | job gold | `gold.t`: lose history | rewrites history, needs consent |",
		"- **why:** ask `@ada` `<b>now</b>`\n", "\n````diff\n", "| changed | NULL → `` a\\|b\\n`c` `` |")
}

// salesProject runs two jobs over a topic, whose table has a further option.
func salesProject(t *testing.T, option string) folder {
	f := newFolder(t)
	f.Write("weir.yaml", fmt.Sprintf("project: p\ntopics: {sales: }\nenvironments: {prod: {cluster: %q}}\n",
		startProduction(t)))
	f.Write("silver.sql", `CREATE TABLE sales (id INT, shop STRING, n BIGINT)
		WITH ('connector' = 'kafka', 'topic' = 'sales', `+option+`);
		CREATE MATERIALIZED VIEW s.sales AS SELECT id, shop, n FROM sales WHERE id > 2;`)
	f.Write("gold.sql", "CREATE MATERIALIZED VIEW s.shops AS SELECT shop, sum(n) AS total FROM s.sales GROUP BY shop")
	f.Weir("apply", "--env", "prod")
	f.Weir("checkpoint", "silver", "--env", "prod") // its source has its start by then
	sell(f, 1, 12)
	f.answers("75", "select sum(total) from s.shops", "--env", "prod")
	return f
}

func sell(f folder, first, last int) {
	var lines strings.Builder
	for id := first; id <= last; id++ {
		fmt.Fprintf(&lines, `{"id": %d, "shop": "s%d", "n": %[1]d}`+"\n", id, (id+1)/2)
	}
	_, err := f.Try(lines.String(), "topic", "write", "sales", "--env", "prod")
	rig.Check(f, err)
}

// rowsByKey returns the values of a view by its first column, and then by column.
func rowsByKey(f folder, view string) map[string]map[string]string {
	all, lines := map[string]map[string]string{}, strings.Fields(f.Weir("sql", "from "+view, "-o", "csv", "--env", "prod"))
	for _, line := range lines[1:] {
		values := strings.Split(line, ",")
		all[values[0]] = map[string]string{}
		for i, name := range strings.Split(lines[0], ",") {
			all[values[0]][name] = values[i]
		}
	}
	return all
}

func rowDiff(f folder, flags ...string) []viewdiff.Result {
	var r review.Report
	out := f.Apply(append([]string{"--env", "prod", "--dry-run", "--diff", "-o", "json"}, flags...)...)
	rig.Check(f, json.Unmarshal([]byte(out), &r))
	return r.Diff
}

func figuresOfDiff(all ...viewdiff.Result) string {
	var texts []string
	for _, r := range all {
		texts = append(texts, fmt.Sprintf("%s +%d -%d ~%d %v%s", r.View, r.Added, r.Removed, r.Changed, r.Columns, r.Unknown))
	}
	return strings.Join(texts, "; ")
}

// appliesAsShown checks the result of --diff, and then counts what the apply does to the rows.
func appliesAsShown(f folder, want string, flags ...string) {
	f.Helper()
	shown, before := rowDiff(f, flags...), map[string]map[string]map[string]string{}
	if got := figuresOfDiff(shown...); got != want {
		f.Fatalf("--diff shows\n%s, want\n%s", got, want)
	}
	for _, r := range shown {
		before[r.View] = rowsByKey(f, r.View)
	}
	f.Apply(append([]string{"--env", "prod", "--yes"}, flags...)...)
	for _, r := range shown {
		testenv.Within(f, testenv.Patience, "the rows of "+r.View, func() error {
			old, now := before[r.View], rowsByKey(f, r.View)
			done, changed := viewdiff.Result{View: r.View}, map[string]bool{}
			for _, c := range r.Columns {
				c.Changed, done.Added = 0, 0
				for key, row := range now {
					if old[key] == nil {
						done.Added++
					} else if old[key][c.Name] != row[c.Name] {
						c.Changed, changed[key] = c.Changed+1, true
					}
				}
				done.Columns = append(done.Columns, c)
			}
			done.Changed, done.Removed = int64(len(changed)), int64(len(old)-len(now))+done.Added
			if figuresOfDiff(done) != figuresOfDiff(r) {
				return fmt.Errorf("the apply did %s, and --diff showed %s", figuresOfDiff(done), figuresOfDiff(r))
			}
			return nil
		})
	}
}

func TestDiffEqualsTheApply(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := salesProject(t, "'scan.startup.mode' = 'earliest-offset'")
	f.Write("gold.test.yaml", "tests: [{name: wrong, given: {s.sales: []}, expect: {s.shops: [{shop: a, total: 1}]}}]")
	if plan := f.Weir("apply", "--env", "prod"); strings.Contains(plan, "wrong") {
		t.Errorf("an unchanged project has run its tests:\n%s", plan)
	}
	f.Edit("silver.sql", "n FROM sales WHERE id > 2", "if(n < 7, n, 7) AS n, id * 2 AS twice FROM sales WHERE id < 10")
	f.Refuses("gold.sql: wrong", "apply", "--env", "prod", "--yes")
	rig.Check(t, os.Remove(f.Path("gold.test.yaml")))
	plan := f.Apply("--env", "prod", "--dry-run", "--diff")
	shows(t, plan, "s.sales: rebuild", "adds twice", "about 12 records", "+ WHERE id < 10", "15 → 14")
	if regexp.MustCompile(`_[0-9a-f]{6}`).MatchString(plan) {
		t.Errorf("the plan names an operator:\n%s", plan)
	}
	appliesAsShown(f, "s.sales +2 -3 ~7 [{id 0} {shop 0} {n 2} {twice 7}]; s.shops +1 -1 ~2 [{shop 0} {total 2}]")
	appliesAsShown(f, "s.sales +3 -2 ~7 [{id 0} {shop 0} {n 2} {twice 7}]; s.shops +1 -1 ~2 [{shop 0} {total 2}]",
		"--revision", "previous")

	f.Edit("silver.sql", "id < 10", "id > 1")
	want := figuresOfDiff(rowDiff(f)...)
	f.Weir("stop", "silver", "--env", "prod")
	sell(f, 13, 20)
	if got := figuresOfDiff(rowDiff(f)...); got != want {
		t.Errorf("records that the live views lack have changed the difference from\n%s to\n%s", want, got)
	}
	f.Edit("silver.sql", "CREATE TABLE", "SET 'table.exec.state.ttl' = '1h'; CREATE TABLE")
	shows(t, f.Apply("--env", "prod", "--dry-run", "--diff", "-o", "markdown"),
		"`s.sales`: not computed", "time to live", "`s.shops`: not computed")
}

func TestDiffOfAContinuedView(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := salesProject(t, "'scan.startup.mode' = 'latest-offset'")
	f.Edit("silver.sql", "id > 2", "id > 1")
	appliesAsShown(f, "s.sales +0 -0 ~0 [{id 0} {shop 0} {n 0}]")

	f.Edit("silver.sql", "n FROM", "n, 60 DIV (id - 3) AS ratio FROM")
	shows(t, figuresOfDiff(rowDiff(f)...), "s.sales +0 -0 ~9 [{id 0} {shop 0} {n 0} {ratio 9}]")
	f.Edit("gold.sql", "AS total", "AS total, sum(ratio) AS ratios")
	shows(t, f.Apply("--env", "prod", "--dry-run"), "why: the query of s.shops has changed; it reads only")
	f.Edit("silver.sql", "60 DIV (id - 3) AS ratio", "ratio")
	f.Edit("silver.sql", "n BIGINT", "n BIGINT, ratio INT")
	shows(t, f.Apply("--env", "prod", "--dry-run"), "ratios is partial, because ratio of s.sales")
}

func TestPlanHasNoPasswords(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := salesProject(t, "'properties.sasl.password' = 'old-canary-1'")
	f.Edit("silver.sql", "'old-canary-1'", "'new-canary-2', 'scan.startup.mode' = 'earliest-offset'")
	f.Edit("silver.sql", "id > 2", "id > 1")
	for _, format := range []string{"table", "markdown", "json"} {
		plan := f.Apply("--env", "prod", "--dry-run", "-o", format)
		if strings.Contains(plan, "canary") || !strings.Contains(plan, "sasl.password") {
			t.Errorf("the plan has the password, or lacks its option:\n%s", plan)
		}
	}
}

func TestGoingBack(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, address := starter(t)
	f.Edit("weir.yaml", "inherit: prod", "inherit: prod, connections: {postgres: {db: {password: staging-only}}}")
	f.Write("functions/twice.sql", "CREATE FUNCTION twice(x INT) RETURNS INT RETURN 2 * x;")
	f.Write("secrets/db", "laptop-only")
	f.Weir("apply", "--env", "prod", "--param", "least_price=2")
	f.Refuses("no earlier apply", "apply", "--env", "prod", "--revision", "previous")
	f.Refuses("weir status --env prod --history", "apply", "--env", "prod", "--revision", "99")

	client, err := api.NewClient(api.Options{Addresses: []string{address}})
	rig.Check(t, err)
	record, err := client.Project(t.Context(), "shop")
	rig.Check(t, err)
	stored, err := client.ProjectFiles(t.Context(), "shop", record.Files, api.ProjectFilesParams{})
	rig.Check(t, err)
	const want = "[dags/nightly.yaml flows/orders.yaml functions/twice.sql sql/gold.sql sql/silver.sql weir.yaml]"
	names, config := fmt.Sprint(slices.Sorted(maps.Keys(stored.Files))), string(stored.Files["weir.yaml"].Content)
	if names != want || strings.Contains(config, "staging-only") {
		t.Errorf("the cluster has %s, with\n%s", names, config)
	}
	if steps := f.steps("--revision", fmt.Sprint(record.Revision)); steps != "" {
		t.Errorf("the stored files differ from what runs: %s", steps)
	}

	order := `{"id": 1, "shop": "North", "price": 5, "at": "2026-03-01T12:00:00Z"}`
	_, err = f.Try(order, "topic", "write", "orders", "--env", "prod")
	rig.Check(t, err)
	f.answers("north,1,5.00", revenue, "--env", "prod")
	f.Edit("sql/silver.sql", "lower(shop) AS shop", "upper(shop) AS shop, tax")
	f.Edit("flows/orders.yaml", "select: {id: id,", "select: {id: id, tax: price * 2,")
	f.Edit("flows/orders.yaml", "price: 3.50, sold_at", "price: 3.50, tax: 7.00, sold_at")
	rig.Check(t, os.Remove(f.Path("sql/silver.test.yaml")))
	shows(t, figuresOfDiff(rowDiff(f)...), "silver.orders +0 -0 ~1 [{id 0} {shop 1} {tax 0}")
	rig.Check(t, os.Rename(f.Path("sql/silver.sql"), f.Path("sql/clean.sql")))
	f.Weir("apply", "--env", "prod")
	f.answers("NORTH,1,5.00", revenue, "--env", "prod")

	plan := newFolder(t).Weir("apply", "--revision", "previous", "--project", "shop", "--job-manager", address)
	shows(t, plan, fmt.Sprint("the files of revision ", record.Revision), "+   lower(shop)", "least_price")
	f.answers("north,1,5.00", revenue, "--env", "prod")
	history := f.Weir("status", "--history", "--env", "prod")
	shows(t, history, fmt.Sprint("of revision ", record.Revision))
	if strings.Count(history, " prod ") != 3 || strings.Count(history, " applied ") != 3 {
		t.Errorf("want one row for each of three applies:\n%s", history)
	}
}

func TestGoingBackOverALoss(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := salesProject(t, "'scan.startup.mode' = 'latest-offset'")
	f.Edit("silver.sql", "id > 2", "id > 1")
	plans := f.Apply("--env", "prod", "--yes", "--lose-history", "s.sales")
	f.answers("0", "select count(*) from s.sales", "--env", "prod")

	plan := f.Apply("--env", "prod", "--revision", "previous", "--yes")
	plans += f.Apply("--env", "prod", "--revision", "previous", "--dry-run")
	if strings.Contains(plans, "warning") {
		t.Errorf("the loss itself, or going back to after it, has a warning:\n%s", plans)
	}
	commands := regexp.MustCompile(`pinned until .* run: weir (.*)`).FindStringSubmatch(plan)
	if commands == nil {
		t.Fatalf("the plan does not mention the pinned rows:\n%s", plan)
	}
	f.Edit("silver.sql", "id > 1", "id > 2")
	for command := range strings.SplitSeq(commands[1], " && weir ") {
		f.Weir(strings.Fields(command)...)
	}
	f.answers("75", "select sum(total) from s.shops", "--env", "prod")
}

// The restored job takes no checkpoint by itself, so its reader is still running when the last apply begins.
func TestRestoringAPinAfterARename(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	write := func(view, value string) {
		p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW "+view+" AS SELECT "+value+" AS v FROM n")
		p.Write("b.sql", "CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v FROM "+view)
	}
	write("s.log", "v")
	p.apply()
	p.send(`{"v": 1}`)
	p.sums("1", "sum")
	p.expire()
	write("s.log", "length(text) + v")
	shows(t, p.apply("--yes", "--lose-history", "s.log"), "DESCRIBE HISTORY s.log", "all records since")
	write("s.events", "length(text) + v")
	p.apply("--yes")
	p.send(`{"v": 10, "text": "four"}`)
	p.sums("14", "sum")

	plan := p.apply("--revision", "2", "--dry-run")
	advised := regexp.MustCompile(`pinned until .* run: weir (.* --restore (\S+) .*)`).FindStringSubmatch(plan)
	if advised == nil {
		t.Fatalf("the plan does not mention the pinned rows:\n%s", plan)
	}
	write("s.log", "v")
	p.prod("stop", "a")
	p.Refuses("with the old files to rename it back", "run", "a.sql", "--restore", advised[2], "--env", "prod")
	flags := map[string][]string{"apply": {"--yes"}, "run": {"--checkpoint-interval", "1h"}}
	for command := range strings.SplitSeq(advised[1], " && weir ") {
		args := strings.Fields(command)
		plan = p.Weir(append(args, flags[args[0]]...)...)
	}
	shows(t, plan, "s.sum: rebuild")
	p.sums("11 11", "log", "sum")
	p.applies("")
}

func TestAdvisedCommandCuresAProject(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := salesProject(t, "'scan.startup.mode' = 'earliest-offset'")
	f.Weir("stop", "gold", "--env", "prod")
	f.Weir("sql", "DROP TABLE s.shops", "--env", "prod")
	sell(f, 13, 13)
	var advised string
	testenv.Within(t, testenv.Patience, "an error with a cure", func() error {
		_, err := f.Try("", "apply", "--env", "prod")
		status, _ := f.Try("", "status", "--env", "prod")
		advised = regexp.MustCompile(`weir rebuild --env prod [\w.]+`).FindString(fmt.Sprint(err, status))
		if advised == "" {
			return fmt.Errorf("the apply says %v, and the status is\n%s", err, status)
		}
		return nil
	})
	f.Weir(append(strings.Fields(advised)[1:], "--yes")...)
	f.answers("88", "select sum(total) from s.shops", "--env", "prod")
}
