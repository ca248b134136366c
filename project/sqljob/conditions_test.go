package sqljob

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/plan"
)

// Each case in this file needs one condition of a rule in package change. TestEveryConditionOfARuleIsTested in
// test/lint finds the conditions that have none.

// A history is some versions of a job, and the decision about its output v in the last of them.
type history struct {
	name string
	// text has {a|b} where the versions differ. The earlier changes happen after retention.
	text string
	want string // as decisionOf words it

	facts change.Facts // of the last change
	// pending says that the change before the last is not yet committed or published.
	pending bool
	// records has the coverage that outputs have before the last change, such as "v" and "staged v". Others are exact.
	records map[string]coverage.Record
	also    func(u Upgrade, v model.OutputChange) bool
}

var alternatives = regexp.MustCompile(`\{[^}]*\}`)

// versionsOf compiles the versions of a text. A list of alternatives that is too short repeats its last.
func versionsOf(t *testing.T, text string) (all []*Job) {
	for i, more := 0, true; more; i++ {
		more = false
		version := alternatives.ReplaceAllStringFunc(text, func(list string) string {
			each := strings.Split(strings.Trim(list, "{}"), "|")
			more = more || i+1 < len(each)
			return each[min(i, len(each)-1)]
		})
		all = append(all, compile(t, fmt.Sprint(version, "-- version ", i)))
	}
	return all
}

// decisionOf returns the way of an output, its other donors, and its exceptions. Those that it had before are "old".
func decisionOf(c model.OutputChange) string {
	text := string(c.Way)
	if c.DerivedFrom != nil && !slices.Equal(c.DerivedFrom, []string{c.Name}) {
		text += " from " + strings.Join(c.DerivedFrom, ",")
	}
	if c.Coverage == nil {
		return text + " without coverage"
	}
	for _, e := range c.Coverage.Exceptions {
		if e.Reason == "old" {
			text += " old"
		}
		text += " " + string(e.Cause) + ":" + cmp.Or(strings.Join(e.Columns, ","), "*")
	}
	if c.Coverage.Unknown != "" {
		text += " unknown"
	}
	return text
}

func (h history) check(t *testing.T) {
	must, versions := mustIn(t), versionsOf(t, h.text)
	job, last := versions[0], len(versions)-1
	for _, next := range versions[1:last] {
		u, err := next.Upgrade(job, exactBefore(job, expiredInputs))
		job = must(u.Job, err)
		if !h.pending {
			job = must(must(job.Carried()).Published())
		}
	}
	h.facts.Force, h.facts.Coverage = true, map[string]coverage.Record{}
	for _, o := range change.OutputsOf(job.plan) {
		name := map[bool]string{true: "staged "}[o.Staged] + o.Table
		h.facts.Coverage[cmp.Or(plan.SwitchOf(o.Node).Sink, o.Name)] = h.records[name]
	}
	u, err := versions[last].Upgrade(job, h.facts)
	if err != nil {
		t.Fatal(err)
	}
	v := u.Changes[slices.IndexFunc(u.Changes, func(c model.OutputChange) bool { return c.Name == "v" })]
	if got := decisionOf(v); got != h.want {
		t.Fatalf("got %q, want %q: %s", got, h.want, v.Why)
	}
	if h.also != nil && !h.also(u, v) {
		t.Errorf("got %+v\n%s", v, u.Job.plan.Explain())
	}
}

func checkHistories(t *testing.T, all []history) {
	for _, h := range all {
		t.Run(h.name, h.check)
	}
}

func afterLoss(in change.Input) change.Facts {
	return change.Facts{Observer: change.Observer{Input: func(change.Reread) (change.Input, error) { return in, nil }}}
}

// lacking returns the coverage of an output that lacks input in some columns, or without any in its rows.
func lacking(output string, columns ...string) map[string]coverage.Record {
	e := coverage.Exception{Cause: coverage.MissingInput, Columns: columns, Reason: "old"}
	return map[string]coverage.Record{output: {Exceptions: []coverage.Exception{e}}}
}

func carries(what string) func(Upgrade, model.OutputChange) bool {
	return func(_ Upgrade, v model.OutputChange) bool { return v.Carries == what }
}

// viewOf returns a view with another name than v.
func viewOf(name, query string) string {
	return "CREATE MATERIALIZED VIEW " + name + " AS SELECT " + query + ";"
}

// ordersWith declares the table orders alone, with some more columns and options.
func ordersWith(columns, options string) string {
	return "CREATE TABLE orders (id BIGINT, uid BIGINT, " + columns + ") " +
		"WITH ('connector' = 'kafka', 'topic' = 'orders'" + options + ");"
}

var (
	gone     = change.Facts{Observer: expiredInputs}
	allEnded = func(string) bool { return true }

	justOrders  = ordersWith("amount BIGINT, note STRING", "")
	timedOrders = ordersWith("amount BIGINT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts", "")
	retyped     = ordersWith("amount {BIGINT|BIGINT|STRING}", "")
	byOtherNull = ordersWith("amount BIGINT", ", 'format' = 'csv'{|, 'csv.null-literal' = 'NA'}")
)

const (
	deadLetters = "SET 'errors' = 'files'; SET 'errors.path' = 'refused';"
	oneDay      = "SET 'table.exec.state.ttl' = '1 d';"
	keyedSink   = "CREATE TABLE v (k BIGINT, n BIGINT, PRIMARY KEY (k) NOT ENFORCED) " +
		"WITH ('connector' = 'upsert-kafka', 'topic' = 'v', 'key.format' = 'json', 'value.format' = 'json');"
	lakeOrders = "CREATE TABLE orders (uid BIGINT, id BIGINT%s) WITH ('connector' = 'delta', 'table' = 'orders');"

	byUser     = " FROM orders GROUP BY uid"
	countOf    = "uid, count(*) AS n" + byUser
	droppedSum = "uid, count(*) AS n{, sum(amount) AS total|}" + byUser
	outerJoin  = " FROM orders LEFT JOIN users ON uid = user_id"
	firstRows  = "row_number() OVER (PARTITION BY uid ORDER BY ts) AS place FROM orders) WHERE place = 1"
	hourly     = "TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '%s' HOUR))"
)

// newView adds the view v in the last of two versions.
func newView(query string) string { return "{|" + viewOf("v", query) + "}" }

// lateView adds it in the last of three.
func lateView(query string) string { return "{||" + viewOf("v", query) + "}" }

func TestConditionsOfKeeping(t *testing.T) {
	const twoTables = "CREATE TABLE a (id INT) WITH ('connector' = 'kafka', 'topic' = 't', 'format' = 'json');" +
		"CREATE TABLE b (id INT) WITH ('connector' = 'kafka', 'topic' = 't', 'format' = 'csv');"
	const skipping = "CREATE TABLE t (id INT) WITH ('connector' = 'delta', 'table' = 't', 'changes' = %s);" +
		createView + "id FROM t;"
	explains := func(text string) func(Upgrade, model.OutputChange) bool {
		return func(u Upgrade, _ model.OutputChange) bool { return strings.Contains(u.Job.plan.Explain(), text) }
	}
	checkHistories(t, []history{
		{name: "two tables read one topic in two formats", want: "keep",
			text: twoTables + viewOf("v", "id FROM a UNION ALL SELECT id FROM b{|}")},
		{name: "the format of the keys changes", want: "rebuild",
			text: "CREATE TABLE k (id STRING, x INT, PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', " +
				"'topic' = 'k', 'key.format' = 'csv', {|'key.csv.null-literal' = 'NA',} 'value.format' = 'json');" +
				viewOf("v", "id, x FROM k")},
		{name: "a reader stops skipping", text: fmt.Sprintf(skipping, "{'skip'|'fail'}"), want: "rebuild"},
		{name: "a reader that skips gets another start", want: "keep continued:* skipped_commits:*",
			text: fmt.Sprintf(skipping, "'skip'{|, 'start_version' = '3'}")},
		{name: "a TTL without state", text: oneDay + justOrders + viewOf("v", "id FROM orders{|}"), want: "keep"},
		{name: "publishing reads nothing again", want: "keep without coverage",
			text: byOtherNull + viewOf("v", countOf), facts: change.Facts{CaughtUp: true}},
		{name: "micro-batches are not computed again", want: "continue continued:*",
			text: "SET 'sql.dialect' = 'spark'; SET 'sql.output-mode' = 'complete';" + byOtherNull + viewOf("v", countOf),
			also: carries("")},

		// The old nodes of these still compute a total that their text has dropped.
		{name: "old nodes read a column that is retyped", text: retyped + viewOf("v", droppedSum), want: "rebuild"},
		{name: "old nodes read it while the view is published", want: "keep without coverage",
			text: retyped + viewOf("v", droppedSum), facts: change.Facts{CaughtUp: true}},
		{name: "old nodes read a field that is no longer declared", want: "keep",
			text: ordersWith("note STRING{, amount BIGINT|, amount BIGINT|}", "") + viewOf("v", droppedSum)},
		{name: "old nodes read a column that their table may have lost", want: "rebuild",
			text: fmt.Sprintf(lakeOrders, "{, amount BIGINT|, amount BIGINT|}") + viewOf("v", droppedSum)},
		{name: "a column that nothing reads is retyped", want: "keep",
			text: ordersWith("amount BIGINT, note {STRING|STRING|INT}", "") + viewOf("v", droppedSum)},
		{name: "old nodes read a column that their table still has", want: "keep",
			text: fmt.Sprintf(lakeOrders, ", amount BIGINT{||}") + viewOf("v", droppedSum)},
		{name: "old nodes of an INSERT read a column that is retyped", want: "keep",
			text: retyped + keyedSink + "INSERT INTO v SELECT uid, count(*){ + sum(amount)|}" + byUser + ";"},
		{name: "the state of another view is not taken", want: "keep",
			text: justOrders + viewOf("w", countOf) + viewOf("v", droppedSum+"{||}"), also: explains("sum(")},

		{name: "a derivation of a failing job goes on", pending: true, want: "keep", facts: change.Facts{Failing: true},
			text: justOrders + viewOf("v", countOf+"{ HAVING count(*) > 1||}"),
			also: func(u Upgrade, _ model.OutputChange) bool { return slices.ContainsFunc(u.Job.plan.Nodes, isSeedNode) }},
		{name: "the nodes of the new text run", want: "keep",
			text: justOrders + viewOf("v", "id FROM orders WHERE {id > 1 AND uid > 2|uid > 2 AND id > 1}"),
			also: func(u Upgrade, _ model.OutputChange) bool {
				text := u.Job.plan.Explain()
				return strings.Index(text, "> 2") < strings.Index(text, "> 1")
			}},
		{name: "a continued view has the position of a table with another name", want: "keep", facts: gone,
			text: strings.Replace(justOrders, "TABLE orders", "TABLE {orders|sales}", 1) +
				viewOf("v", "id FROM {orders|sales|sales}")},
		{name: "a continued view gets another inner alias", want: "keep", facts: gone,
			text: justOrders + viewOf("s", "uid, sum(amount) AS {a|a|b}"+byUser) +
				viewOf("v", "{a|a|b} AS k, max({amount|note}) AS m FROM s JOIN orders ON s.uid = id GROUP BY {a|a|b}")},
	})
}

func TestConditionsOfDerivingFromState(t *testing.T) {
	const (
		above  = "count(*) AS m FROM s"
		joined = " FROM orders JOIN users ON uid = user_id"
		topTwo = " FROM orders ORDER BY id LIMIT 2"
	)
	fresh := "create missing_input:*"
	hidden := change.Facts{Observer: change.Observer{
		Input: afterRetention, Shows: func(string) (bool, error) { return false, nil },
	}}
	unreadable := change.Facts{Ends: allEnded, Observer: change.Observer{
		Input: afterRetention, Shows: func(string) (bool, error) { return false, errors.New("it was asked") },
	}}
	checkHistories(t, []history{
		{name: "the first donor lacks a column", want: "derive from b", facts: gone,
			text: justOrders + viewOf("a", countOf) + viewOf("b", "uid, max(id) AS m"+byUser) +
				newView("max(id) + 1 AS m"+byUser)},
		{name: "the first donor can fail", want: "derive from b", facts: gone,
			text: justOrders + viewOf("a", "count(*) AS n, sum(9 % id) AS s"+byUser) + viewOf("b", countOf) +
				newView("count(*) + 1 AS m"+byUser)},
		{name: "the first donor has the column only above its state", want: "derive from b", facts: gone,
			text: justOrders + viewOf("a", "id, amount + 1 AS p FROM (SELECT id, amount"+topTwo+")") +
				viewOf("b", "id, p FROM (SELECT id, amount + 1 AS p FROM orders) ORDER BY id LIMIT 2") +
				newView("id, p AS q FROM (SELECT id, amount + 1 AS p FROM orders) ORDER BY id LIMIT 2")},
		{name: "constants need no donor", text: justOrders + viewOf("s", countOf) + newView("1 AS one"), want: "create"},
		{name: "an INSERT is no donor", want: fresh, facts: gone,
			text: justOrders + strings.Replace(keyedSink, "TABLE v", "TABLE s", 1) +
				"INSERT INTO s SELECT " + countOf + ";" + newView(countOf)},
		{name: "a staged view is no donor", want: fresh, facts: gone, pending: true,
			text: justOrders + viewOf("w", "id FROM orders") + "{|" + viewOf("s", countOf) + "}" + lateView(above)},
		{name: "a view with rows that its state lacks is no donor", want: fresh, facts: gone,
			text: justOrders + viewOf("s", "{uid FROM orders|"+countOf+"}") + lateView(above)},
		{name: "a view that continues with its state is a donor", want: "derive from s old missing_input:*", facts: gone,
			text:    justOrders + viewOf("s", "uid, count(*) AS n{|, max(id) AS m}"+byUser) + lateView(above),
			records: lacking("s")},
		{name: "only a part is derivable", want: "continue continued:at", facts: gone,
			text: tables + viewOf("v", "id{|, rand() AS at} FROM (SELECT id"+joined+" UNION ALL SELECT id FROM orders)"),
			also: func(_ Upgrade, v model.OutputChange) bool { return v.Rewrites == nil }},

		{name: "state that does not expire", want: "derive", facts: gone,
			text: oneDay + derivedTables + viewOf("v", "id, z FROM u WHERE z > {1|0}")},
		{name: "a join gets a TTL", want: "create unknown",
			text: tables + "{|" + oneDay + "}" + viewOf("s", "id, name"+joined) + newView(above)},
		{name: "the input gets a new snapshot", want: "create", facts: change.Facts{Resnapshot: []string{"orders"}},
			text: justOrders + viewOf("s", countOf) + newView(above)},
		{name: "an input that goes on", want: "derive", facts: change.Facts{Ends: func(string) bool { return false }},
			text: justOrders + viewOf("v", droppedSum)},
		{name: "only the scans can end", want: "rebuild",
			text:  justOrders + viewOf("v", droppedSum),
			facts: change.Facts{Ends: func(name string) bool { return name == "orders" }}},
		{name: "a dropped total of a retyped column", want: "rebuild",
			text: ordersWith("amount {BIGINT|STRING}", "") + viewOf("v", droppedSum)},
		{name: "a dropped total of a column that the table has lost", want: "create",
			text: fmt.Sprintf(lakeOrders, ", amount BIGINT") + viewOf("s", droppedSum) + newView(above),
			facts: change.Facts{Tables: []model.InputChange{
				{Table: "orders", Columns: map[string]string{"uid": "long", "id": "long"}},
			}}},
		{name: "a dropped total of a field that can be rejected", want: "rebuild",
			text: deadLetters + justOrders + viewOf("v", droppedSum)},
		{name: "nothing is dropped that can be rejected", want: "derive",
			text: deadLetters + justOrders + viewOf("v", "uid, sum(amount){| + 1} AS total"+byUser)},
		{name: "a dropped column that can fail", want: "rebuild",
			text: justOrders + viewOf("v", "id{, p|} FROM (SELECT id, 9 % id AS p FROM orders) ORDER BY id LIMIT 2")},
		{name: "a dropped column that cannot fail", want: "derive",
			text: justOrders + viewOf("v", "id{, p|} FROM (SELECT id, 9 + id AS p FROM orders) ORDER BY id LIMIT 2")},
		{name: "a dropped total of a needed column in a failing job", want: "rebuild", facts: change.Facts{Failing: true},
			text: justOrders + viewOf("v", "uid, min(id) AS a{, max(id) AS b|}"+byUser)},

		{name: "ties are broken by arrival", want: "rebuild",
			text: "SET 'sql.deduplication.ties' = 'arrival';" + tables + viewOf("v", "id, uid FROM (SELECT id, uid, "+
				"row_number() OVER (PARTITION BY {uid|id} ORDER BY amount) AS place"+joined+" WHERE id > uid) WHERE place = 1")},
		{name: "other windows", want: "continue continued:*", facts: gone, also: carries("rows"),
			text: timedOrders + viewOf("v", "count(*) AS n FROM "+fmt.Sprintf(hourly, "{1|2}")+
				" GROUP BY window_start, window_end")},
		{name: "windows over stored rows", want: fresh, facts: gone,
			text: timedOrders + viewOf("s", "id, ts FROM orders") + newView("count(*) AS n FROM "+
				strings.Replace(fmt.Sprintf(hourly, "1"), "orders", "s", 1)+" GROUP BY window_start, window_end")},
		{name: "another ranking in windows", want: "continue continued:*", facts: gone, also: carries("rows"),
			text: timedOrders + viewOf("v", "id FROM (SELECT id, row_number() OVER (PARTITION BY window_start, "+
				"window_end ORDER BY amount) AS place FROM "+fmt.Sprintf(hourly, "1")+") WHERE place < {3|4}")},

		{name: "stored rows are not needed", want: "create",
			text: justOrders + viewOf("s", "id FROM orders") + newView(above)},
		{name: "stored rows of a view that is not named", want: fresh, facts: gone,
			text: justOrders + viewOf("s", "id FROM orders") + newView("max(id) AS m FROM orders")},
		{name: "stored rows of a view that retracts", want: "derive from a,l", facts: gone,
			text: justOrders + viewOf("l", "id, uid FROM orders") + viewOf("a", "uid, count(*) AS n FROM l GROUP BY uid") +
				viewOf("s", "id + n AS x FROM l LEFT JOIN a ON l.uid = a.uid") + newView("x FROM s")},
		{name: "stored rows of a view that has continued", want: "derive from s", facts: gone,
			text: justOrders + viewOf("s", "id{|, note} FROM orders") + lateView(above)},
		{name: "stored rows that are not yet converted", want: fresh, facts: gone, pending: true,
			text: justOrders + viewOf("s", "id{|, note} FROM orders") + lateView(above)},
		{name: "stored rows of an earlier build", want: fresh, facts: hidden,
			text: justOrders + viewOf("s", "id FROM orders") + newView(above)},
		{name: "stored rows of a view that has ended", want: fresh, facts: unreadable,
			text: justOrders + viewOf("s", "id FROM orders") + newView(above)},
	})
}

func TestConditionsOfDerivingFromRows(t *testing.T) {
	rows := func(columns string) string { return justOrders + viewOf("v", columns+" FROM orders") }
	nested := ordersWith("s ROW<a BIGINT, b BIGINT>", "")
	losesNothing := func(_ Upgrade, v model.OutputChange) bool { return v.Loses == nil }
	checkHistories(t, []history{
		{name: "a rename", text: rows("id AS {a|b}"), want: "derive", also: carries("rows")},
		{name: "the input has ended", text: rows("id AS {a|b}"), want: "rebuild", facts: change.Facts{Ends: allEnded}},
		{name: "a dropped column", text: rows("id{, note|}"), want: "derive", also: losesNothing},
		{name: "a dropped column has rejected records", text: deadLetters + rows("id{, note|}"), want: "rebuild"},
		{name: "those records are gone", text: deadLetters + rows("id{, note|}"), want: "derive", facts: gone},
		{name: "an added column has rejected none", text: deadLetters + rows("id{|, id + 1 AS b}"), want: "derive"},
		{name: "an overwritten column", text: rows("id{| + 1} AS id"), want: "derive"},
		{name: "the only copy is narrowed", text: rows("{id|CAST(id AS INT)} AS id"), facts: gone,
			want: "continue continued:id"},
		{name: "an expression can fail", text: rows("id{|, 9 % id AS a, id + 1 AS b}"), want: "rebuild"},
		{name: "it can fail after retention", text: rows("id{|, 9 % id AS a}"), want: "derive", facts: gone},
		{name: "a stored expression", text: rows("amount * 2 AS a{|, amount * 2 + 1 AS b}"), want: "derive"},
		{name: "a stored field", text: nested + viewOf("v", "s.a{|, s.a + 1 AS b} FROM orders"), want: "derive"},
		{name: "a field of a stored row", text: nested + viewOf("v", "s{|, s.a} FROM orders"), want: "derive"},
		{name: "a random number", text: rows("id{|, rand() AS r}"), want: "rebuild"},
		{name: "the time", text: rows("id{|, now() AS at}"), want: "rebuild"},
		{name: "bytes that are no text", text: rows("id{|, X'FF' AS b}"), want: "rebuild"},
		{name: "shared state needs another column", want: "rebuild",
			text: timedOrders + "CREATE VIEW f AS SELECT * FROM (SELECT *, " + firstRows + ";" +
				viewOf("w", "id{|, amount} FROM f") + viewOf("v", "id AS {a|b} FROM f")},
		{name: "a rename above an outer join", text: tables + viewOf("v", "id AS {a|b}, name"+outerJoin),
			want: "derive", also: carries("state")},
		{name: "other values above an outer join", text: tables + viewOf("v", "id, {amount|id} AS b"+outerJoin),
			want: "rebuild"},
		{name: "a failing job gets other nodes above an outer join", want: "rebuild", facts: change.Facts{Failing: true},
			text: tables + viewOf("v", "id AS {a|b}"+outerJoin+
				" WHERE {name IS NULL AND city IS NULL|city IS NULL AND name IS NULL}")},
	})
}

func TestConditionsOfCoverage(t *testing.T) {
	const sink = "CREATE TABLE v (%s) WITH ('connector' = 'kafka', 'topic' = 'v'); INSERT INTO v SELECT %s FROM orders;"
	insert := func(columns, values string) string { return justOrders + fmt.Sprintf(sink, columns, values) }
	counted := justOrders + viewOf("v", "uid, count(*) AS {n|m}"+byUser)
	otherTotal := justOrders + viewOf("v", "uid, {max|min}(id) AS m"+byUser)
	keyed := func(more string) string {
		return justOrders + keyedSink + "INSERT INTO v SELECT uid, count(*)" + more + byUser + ";"
	}
	unread := afterLoss(change.Input{Unread: "7 are deleted"})
	lost := afterLoss(change.Input{InputRead: model.InputRead{Missing: "9 are deleted"}, Unread: "7 are deleted"})
	lost.LoseHistory = []string{"v"}
	nextLacks := coverage.Record{Next: new(lacking("v")["v"])}
	withNext := map[string]coverage.Record{"v": {Exceptions: lacking("v")["v"].Exceptions, Next: new(coverage.Record)}}
	checkHistories(t, []history{
		{name: "all rows stay doubtful", text: counted, records: lacking("v"), want: "derive old missing_input:*"},
		{name: "another view is no source", text: counted + viewOf("w", "id FROM orders"), records: lacking("w"),
			want: "derive"},
		{name: "nor for a new target", records: lacking("w"), want: "derive",
			text: justOrders + strings.Replace(keyedSink, "= 'v'", "= '{v|x}'", 1) + "INSERT INTO v SELECT " + countOf + ";" +
				viewOf("w", "id FROM orders")},
		{name: "a new view is as exact as its donor", facts: gone, want: "derive from s",
			text: justOrders + viewOf("s", countOf) + newView("max(n) AS m FROM s")},
		{name: "the old rows are no source", records: lacking("v"), want: "derive from s",
			text: tables + viewOf("s", countOf) + viewOf("v", "{user_id FROM users|n FROM s}")},
		{name: "a staged version is the source", pending: true, records: lacking("staged v"),
			want: "derive old missing_input:*",
			text: justOrders + viewOf("s", countOf) + "{|" + viewOf("v", "n FROM s") + "|" +
				viewOf("v", "uid FROM s") + "}"},
		{name: "a staged INSERT keeps its next record", text: keyed("{| + 1| + 1}"), pending: true,
			records: map[string]coverage.Record{"v": nextLacks, "staged v": nextLacks}, want: "keep old missing_input:*"},
		{name: "the staged version of a donor is no source", pending: true, records: lacking("staged v"), want: "derive",
			text: justOrders + viewOf("v", "uid, count(*){| + 1| + 2} AS n"+byUser)},

		{name: "the same records are missing", text: otherTotal, records: lacking("v"), facts: unread,
			want: "rebuild old missing_input:*"},
		{name: "no record is missing any more", text: otherTotal, records: lacking("v"), want: "rebuild"},
		{name: "more records are missing", text: otherTotal, records: lacking("v"), facts: lost,
			want: "lose_history missing_input:*"},
		{name: "records of another input are missing", records: lacking("v"), facts: unread, want: "rebuild missing_input:*",
			text: tables + viewOf("v", "id FROM orders{| UNION ALL SELECT user_id FROM users}")},

		{name: "a sink does not switch", text: keyed("{|}"), records: withNext, want: "keep old missing_input:*"},
		{name: "a sink replaces its rows", text: keyed("{| + 1| + 1}"), records: withNext, want: "keep"},
		{name: "it has no next record", text: keyed("{| + 1| + 1}"), records: lacking("v"),
			want: "keep old missing_input:*"},

		{name: "an INSERT drops a column", text: insert("a BIGINT{, b STRING|}", "id{, note|}"), want: "continue"},
		{name: "an INSERT drops a copy", text: insert("{a BIGINT, |}b BIGINT", "{id, |}id"), want: "continue"},
		{name: "an INSERT renames a column", text: insert("{a|b} BIGINT", "id"), want: "continue continued:b"},
		{name: "a sum has rejected no record", want: "continue continued:amount",
			text: deadLetters + insert("amount BIGINT", "amount + {1|2} AS amount")},
		{name: "a field is no longer read", want: "continue continued:amount",
			text: deadLetters + insert("amount BIGINT", "{amount|id + 1} AS amount")},
		{name: "all rows are doubtful for two reasons", want: "continue continued:*", facts: gone,
			text: deadLetters + justOrders + viewOf("v", "{9 % id|id} AS a FROM orders{| WHERE id > 0}"),
			also: func(_ Upgrade, v model.OutputChange) bool { return len(v.Exceptions) == 1 }},
		{name: "stored rows stay in the place of the state's", facts: gone, want: "continue continued:*",
			text: justOrders + viewOf("v", "uid{|, count(*) AS n}{||, max(id) AS m} FROM orders{| GROUP BY uid}")},
		{name: "the first rows are forgotten", facts: gone, want: "continue continued:*",
			text: timedOrders + viewOf("v", "id{|, amount} FROM (SELECT *, "+firstRows)},
		{name: "the state lacks what a column is now computed from", facts: gone, want: "continue continued:p,note",
			text: justOrders + viewOf("v", "id, {p|amount + 1 AS p, note} FROM (SELECT * FROM "+
				"(SELECT id, {amount + 1 AS p|amount, note} FROM orders) ORDER BY id LIMIT 2)")},
	})
}

func TestConditionsOfAnOutputWithoutARecord(t *testing.T) {
	versions := versionsOf(t, justOrders+viewOf("v", "id FROM orders{|}"))
	u, err := versions[1].After(versions[0], false)
	if got := coverageOf(u); got != "keep unknown" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func sinkOf(j *Job) *plan.Node { return change.OutputsOf(j.plan)[0].Node }

// withRest gives the last column of a job's output the name of the undeclared fields, which only flows have.
func withRest(j *Job) *plan.Node {
	top := sinkOf(j).Inputs[0]
	last := len(top.Schema.Fields) - 1
	top.Schema.Fields[last].Name, top.Op.(plan.Project).Columns[last].Name = plan.Rest, plan.Rest
	return sinkOf(j)
}

func TestConditionsOfAFlowThatAppends(t *testing.T) {
	rows := func(query string) string { return justOrders + viewOf("v", query) }
	for _, c := range []struct {
		name, text, want string
		sink             func(*Job) *plan.Node
	}{
		{"nothing", rows("id{|} FROM orders"), "", sinkOf},
		{"columns", rows("id, uid{| + 1} AS a{|, note} FROM orders"), "[a note] its steps", sinkOf},
		{"rows", rows("id FROM orders{| WHERE id > 0}"), "[] its source or its steps", sinkOf},
		{"undeclared fields", rows("id, uid + {1|2} AS a FROM orders"), "[] its source or its steps", withRest},
		{"format", byOtherNull + viewOf("v", "id FROM orders"), "[] the format of orders", sinkOf},
		{"topic", strings.Replace(byOtherNull, "'orders'", "'{a|b}'", 1) + viewOf("v", "id FROM orders"),
			"[] its source or its steps", sinkOf},
	} {
		versions, got := versionsOf(t, c.text), ""
		for _, e := range change.Appending(c.sink(versions[0]), c.sink(versions[1])) {
			what, _, _ := strings.Cut(e.Reason, " ha")
			got += fmt.Sprint(e.Columns, " ", what)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestConditionsOfLookupsAndSkippedCommits(t *testing.T) {
	const inputs = `CREATE TABLE sales (id INT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'sales');
CREATE TABLE service (k INT, name STRING)
  WITH ('connector' = 'http', 'url' = 'http://localhost/x', 'lookup.parameter' = 'k');`
	const join = " FROM sales s LEFT JOIN service FOR SYSTEM_TIME AS OF s.at ON id = k"
	if got := change.LookedUpAgain(sinkOf(compile(t, inputs+viewOf("v", "id"+join)))); got != nil {
		t.Errorf("no answer is used: got %v", got)
	}
	got := change.LookedUpAgain(withRest(compile(t, inputs+viewOf("v", "id, upper(name) AS a"+join))))
	if len(got) != 1 || got[0].Columns != nil {
		t.Errorf("an answer can be in any undeclared field: got %v", got)
	}
	skips := sinkOf(overEvents(t, createView+"id FROM STREAM events HINT", "'changes' = 'skip'"))
	first := change.SkippedCommits(skips, coverage.Record{})
	if again := change.SkippedCommits(skips, coverage.Record{Exceptions: first}); len(first) != 1 || again != nil {
		t.Errorf("got %v, and then %v; want the exception once", first, again)
	}
}

// The current rows of these inputs are enough.
func TestConditionsOfNeedingHistory(t *testing.T) {
	const keyed = "CREATE TABLE orders (id INT, _change_type STRING, PRIMARY KEY (id) NOT ENFORCED) " +
		"WITH ('connector' = 'upsert-kafka', 'topic' = 'orders', 'key.format' = 'json', 'value.format' = 'json');"
	for name, text := range map[string]string{
		"a change feed": strings.Replace(fmt.Sprintf(lakeOrders, ""), "'delta'", "'delta', 'changes' = 'feed'", 1) +
			viewOf("v", "id FROM orders"),
		"a topic with a field named _change_type": keyed + viewOf("v", "id, _change_type AS kind FROM orders"),
	} {
		if j := compile(t, text); j.NeedsHistory("orders") {
			t.Errorf("%s needs its history:\n%s", name, j.plan.Explain())
		}
	}
}
