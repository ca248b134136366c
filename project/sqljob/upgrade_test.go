package sqljob

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

const (
	totals = "CREATE MATERIALIZED VIEW totals AS SELECT name, sum(amount) AS total FROM orders JOIN users ON uid = user_id WHERE amount > 0 GROUP BY name;"
	counts = "CREATE MATERIALIZED VIEW counts AS SELECT uid, count(*) AS n FROM orders GROUP BY uid;"
	copies = "INSERT INTO copies SELECT id FROM orders;"
)

// stateOf returns the names of the stateful nodes below a view.
func stateOf(j *Job, view string) (names []string) {
	for _, o := range change.OutputsOf(j.plan) {
		for _, n := range change.Only(j.plan, o.Node).Nodes {
			if o.Table == view && n.State().Keeps != "" {
				names = append(names, n.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

func TestNamesComeFromMeaning(t *testing.T) {
	want := stateOf(compile(t, tables+totals), "totals")
	edit := func(old, now string) string { return strings.Replace(tables+totals, old, now, 1) }
	for _, text := range []string{
		tables + "-- totals\ncreate materialized view totals as\nselect u.NAME as name, SUM( o.amount ) total from orders o inner join users u on o.uid = u.user_id where o.amount>0 group by 1",
		tables + "CREATE MATERIALIZED VIEW totals AS WITH x AS (SELECT uid AS who, amount AS much FROM orders WHERE amount > 0) SELECT name, sum(much) AS total FROM x JOIN users ON who = user_id GROUP BY name",
		tables + counts + totals + "CREATE MATERIALIZED VIEW notes AS SELECT note, city FROM orders, users WHERE id = user_id",
		edit("note STRING", "note INT, more STRING"),
		edit("'topic' = 'users'", "'topic' = 'users', 'properties.bootstrap.servers' = 'other:9092'") + "SET 'table.exec.state.ttl' = '1 d'",
	} {
		if got := stateOf(compile(t, text), "totals"); !slices.Equal(got, want) {
			t.Errorf("%s\n got %q\nwant %q", text, got, want)
		}
	}
	// Of the sources, the join, the aggregation and the view, so many get other names.
	for _, c := range []struct {
		old, now string
		renamed  int
	}{
		{"AS total", "AS paid", 1},
		{"sum(amount)", "max(amount)", 2},
		{"amount > 0", "amount > 1", 3},
		{"amount > 0", "id > 0", 3},
		{" JOIN", " LEFT JOIN", 3},
		{"uid = user_id", "id = user_id", 3},
		{"amount BIGINT", "amount INT", 3},
		{"'topic' = 'users'", "'topic' = 'people'", 3},
		{"name STRING, city STRING", "city STRING, name AS upper(city)", 3},
	} {
		got := stateOf(compile(t, edit(c.old, c.now)), "totals")
		if got = slices.DeleteFunc(got, func(name string) bool { return slices.Contains(want, name) }); len(got) != c.renamed {
			t.Errorf("%s: the new names are %q, want %d", c.now, got, c.renamed)
		}
	}
}

var hash = regexp.MustCompile(`(_orders|_users)?_[0-9a-f]{12}`)

// summary returns the nodes of each fate other than Reused, without their hashes.
func summary(fates []change.Fate) string {
	var parts []string
	for _, fate := range []string{change.Rebuilt, change.Retired, change.Empty, change.Dropped} {
		var nodes []string
		for _, f := range fates {
			if f.Fate == fate {
				nodes = append(nodes, hash.ReplaceAllString(f.Node, ""))
			}
		}
		if slices.Sort(nodes); nodes != nil {
			parts = append(parts, fate+" "+strings.Join(nodes, " "))
		}
	}
	return strings.Join(parts, "; ")
}

// kept describes the columns that the state of a node depends on. An aggregate ignores those that it does not name.
func kept(n *plan.Node) string {
	fields := slices.Clone(n.Inputs[0].Schema.Fields)
	if op, ok := n.Op.(plan.Aggregate); ok {
		fields = slices.DeleteFunc(fields, func(f column.Field) bool { return !optimize.NamedBy(op)(f.Name) })
	}
	return column.NewSchema(fields...).Struct().String()
}

func TestUpgrades(t *testing.T) {
	const shared = "CREATE TEMPORARY VIEW pairs AS SELECT * FROM orders JOIN users ON uid = user_id; CREATE MATERIALIZED VIEW a AS SELECT id FROM pairs;"
	for _, c := range []struct {
		name, before, after string
		old, now            string // an edit of the tables
		want, refusal       string
	}{
		{name: "order and comments", before: totals + counts, after: "-- new\n" + counts + totals},
		{name: "added view", before: totals, after: totals + counts, want: "rebuilt aggregate@1 counts@1 orders@1"},
		{name: "changed view", before: totals + counts, after: strings.Replace(totals, "sum(amount)", "min(id)", 1) + counts,
			want: "rebuilt aggregate@1 join@1 orders@1 totals@1 users@1; retired aggregate join totals users"},
		{name: "derived view", before: totals, after: strings.Replace(totals, "sum", "min", 1),
			want: "rebuilt aggregate totals@1; retired aggregate totals"},
		{name: "column of another type", before: totals + counts, after: totals + counts, old: "amount BIGINT", now: "amount DOUBLE",
			want: "rebuilt aggregate@1 join@1 orders@1 totals@1 users@1; retired aggregate join totals users"},
		{name: "other topic", before: counts, after: counts, old: "= 'orders'", now: "= 'south'",
			want: "rebuilt aggregate@1 counts@1 orders@1; retired aggregate counts orders"},
		{name: "shared join gets a column", before: shared, after: shared + "CREATE MATERIALIZED VIEW b AS SELECT city FROM pairs",
			want: "rebuilt b@1 join@1 orders@1 users@1"},
		{name: "TTL", before: totals + counts, after: totals + counts + "SET 'table.exec.state.ttl' = '1 d'",
			want: "rebuilt aggregate@1 join@1 orders@1 totals@1 users@1; dropped aggregate join totals users"},
		{name: "removed view", before: totals + counts, after: totals, want: "dropped aggregate counts", refusal: "no longer writes counts"},
		{name: "added insert", before: counts, after: counts + copies, want: "rebuilt orders@1"},
		{name: "stateless change of an insert", before: copies + counts, after: counts + "INSERT INTO copies SELECT id FROM orders WHERE note > ''"},
		{name: "insert with new state", before: copies, after: "INSERT INTO copies SELECT id FROM orders JOIN users ON uid = user_id",
			want: "empty join users", refusal: "would start empty"},
		{name: "insert from another topic", before: copies, after: copies, old: "= 'orders'", now: "= 'south'",
			want: "rebuilt orders@1; dropped orders", refusal: "reads other inputs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			before, after := compile(t, tables+c.before), compile(t, strings.Replace(tables, c.old, c.now, 1)+c.after)
			u, err := after.After(before, false)
			if got := summary(u.Fates); got != c.want || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Fatalf("got %q, %v\nwant %q, %q", got, err, c.want, c.refusal)
			}
			if u, err = after.After(before, true); err != nil {
				t.Fatal(err)
			}
			graphOf(t, u.Job)
			published, err := u.Job.Published()
			if err != nil {
				t.Fatal(err)
			}
			if len(change.OutputsOf(published.plan)) != len(change.OutputsOf(after.plan)) || published.target != nil {
				t.Errorf("old or staged views are left:\n%s", published.plan.Explain())
			}
			for _, n := range published.plan.Nodes {
				if was := u.Job.LetterRoutes().entry(n.Name); n.State().Keeps != "" && !change.IsScan(n) && (was == nil || kept(was) != kept(n)) {
					t.Errorf("%s has no state to continue from", n.Name)
				}
			}
			graphOf(t, published)
			if again, err := compile(t, after.SQL+";-- again").After(published, false); err != nil || summary(again.Fates) != "" {
				t.Errorf("the next version does not find its nodes: %v, %v", again.Fates, err)
			}
		})
	}
}

func TestUpgradeDuringARebuild(t *testing.T) {
	version := func(call string) *Job { return compile(t, tables+strings.Replace(counts, "count(*)", call, 1)) }
	u, err := version("sum(id)").After(version("count(*)"), false)
	if err != nil {
		t.Fatal(err)
	}
	for call, want := range map[string]string{
		"sum(id)":   "",
		"sum( id )": "retired aggregate counts orders",
		"count(*)":  "dropped aggregate@1 counts@1 orders@1",
		"max(id)":   "rebuilt aggregate@2 counts@2 orders@2; retired aggregate counts orders; dropped aggregate@1 counts@1 orders@1",
	} {
		next, err := version(call).After(u.Job, false)
		if got := summary(next.Fates); err != nil || got != want {
			t.Fatalf("%s: got %q, %v; want %q", call, got, err, want)
		}
		if built, err := next.Job.Build(nil); err != nil || (Rebuilding(new(built.Graph())) == nil) != (call == "count(*)") {
			t.Errorf("%s: %v\n%s", call, err, next.Job.plan.Explain())
		}
	}
}

func TestNewOptionsReachKeptNodes(t *testing.T) {
	before := compile(t, tables+totals)
	after := compile(t, strings.Replace(tables, "'users'", "'users', 'properties.bootstrap.servers' = 'other:1'", 1)+strings.Replace(totals, "sum", "min", 1))
	u, err := after.After(before, false)
	if err != nil {
		t.Fatal(err)
	}
	if options := u.Job.LetterRoutes().entry("users").Op.(plan.Scan).Source.Options; len(options) != 2 {
		t.Errorf("the old view reads with %v", options)
	}
}

// A savepoint may come from a cluster whose packs are not at hand.
func TestRestoringByNames(t *testing.T) {
	now := compile(t, tables+totals+counts)
	u, err := now.After(compile(t, tables+strings.Replace(totals, "AS total", "AS paid", 1)), false)
	if err != nil {
		t.Fatal(err)
	}
	published, err := u.Job.Published()
	if err != nil {
		t.Fatal(err)
	}
	built, err := published.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	restored, err := now.Restoring(new(built.Graph()), false)
	if err != nil || graphOf(t, restored) != graphOf(t, published) {
		t.Errorf("the job has other operators: %v", err)
	}
	if _, err := compile(t, tables+strings.Replace(totals, "sum", "min", 1)).Restoring(new(built.Graph()), false); err == nil {
		t.Error("a changed view starts empty")
	}
}
