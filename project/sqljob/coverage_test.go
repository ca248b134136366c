package sqljob

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/plan"
)

// exactBefore returns facts in which every output of a job is exact.
func exactBefore(j *Job, observer change.Observer) change.Facts {
	facts := change.Facts{Observer: observer, Force: true, Coverage: map[string]coverage.Record{}}
	for _, o := range change.OutputsOf(j.plan) {
		facts.Coverage[o.Name] = coverage.Record{}
	}
	return facts
}

// coverageOf returns the way of the last output that stays, and the columns of each exception, with * for all rows.
func coverageOf(u Upgrade) (text string) {
	for _, c := range u.Changes {
		if c.Coverage == nil {
			continue
		}
		text = string(c.Way)
		for _, e := range c.Coverage.Exceptions {
			text += " " + string(e.Cause) + ":" + cmp.Or(strings.Join(e.Columns, ","), "*")
		}
		if c.Coverage.Unknown != "" {
			text += " unknown"
		}
	}
	return text
}

const (
	createView = "CREATE MATERIALIZED VIEW v AS SELECT "
	sumsByUser = createView + "uid, sum(amount) AS total FROM orders GROUP BY uid;"
	csvPeople  = "CREATE TABLE people (id INT, city STRING, zip STRING) " +
		"WITH ('connector' = 'kafka', 'topic' = 'people', 'format' = 'csv');"
)

// Each case needs one condition of a rule in change/exceptions.go or change/effects.go: without it, the output would be
// called exact, or a cheap way would be taken.
func TestExceptionsOfAChange(t *testing.T) {
	const (
		rows    = createView + "id, amount FROM orders;"
		cities  = csvPeople + createView + "id, city FROM people;"
		perCity = csvPeople + createView + "city, count(*) AS n FROM people GROUP BY city;"
		keyed   = "CREATE TABLE o (id INT, city STRING, PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', " +
			"'topic' = 'o', 'key.format' = 'json', 'value.format' = 'json');"
		byKey = "CREATE TABLE k (id INT, x INT, PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'upsert-kafka', " +
			"'topic' = 'k', 'key.format' = 'csv', 'value.format' = 'json');" + createView + "id, x FROM k;"
		files = "CREATE TABLE f (id INT, city STRING) WITH ('connector' = 'files', 'path' = 'in', 'format' = 'csv', " +
			"'header' = 'false', 'watch' = '1s');" + createView + "id, city FROM f;"
		nullLiteral = "'csv', 'csv.null-literal' = 'NA'"
		outer       = createView + "id, name FROM orders LEFT JOIN users ON uid = user_id;"
		drop        = "SET 'errors' = 'drop';"
		ttl         = "SET 'table.exec.state.ttl' = '1 d';"
	)
	for _, c := range []struct{ name, before, old, now, replayable, expired string }{
		{"comment", sumsByUser, "FROM", "-- why\nFROM", "keep", "keep"},
		{"having", sumsByUser, "BY uid", "BY uid HAVING sum(amount) > 1", "derive", "derive"},
		{"added total", sumsByUser, " FROM", ", sum(id) AS ids FROM", "rebuild", "continue continued:ids"},
		{"filter of a total", sumsByUser, "sum(amount)", "sum(amount) FILTER (WHERE id > 0)", "rebuild", "continue continued:total"},
		{"filter of the input", sumsByUser, "GROUP", "WHERE id > 0 GROUP", "rebuild", "continue continued:*"},
		{"raised limit", createView + "id FROM orders ORDER BY id DESC LIMIT 2;", "LIMIT 2", "LIMIT 4", "rebuild", "continue continued:*"},
		{"added column", rows, " FROM", ", note FROM", "rebuild", "continue continued:note"},
		{"retyped column", rows, "amount BIGINT", "amount INT", "rebuild", "continue continued:amount"},
		{"retyped column that rejected records", drop + rows, "amount BIGINT", "amount DOUBLE", "rebuild", "continue continued:*"},
		{"expression that rejected records", drop + createView + "id, 9 % amount AS x FROM orders;", "9 % amount", "amount", "rebuild",
			"continue continued:*"},
		{"expression that rejected none", drop + createView + "id, 9 + amount AS x FROM orders;", "9 + amount", "amount", "rebuild",
			"continue continued:x"},
		{"state that starts empty", outer, "name FROM", "name, city FROM", "rebuild", "continue continued:*"},
		{"changed insert", copies, "SELECT id", "SELECT id + 1", "continue continued:id", "continue continued:id"},
		{"other target", copies, "'topic' = 'copies'", "'topic' = 'other'", "continue continued:*", "continue continued:*"},
		{"insert from another input", copies, "id FROM orders", "user_id FROM users", "rebuild continued:*", "rebuild continued:*"},
		{"new view", "", "'topic' = 'copies');", "'topic' = 'copies');" + sumsByUser, "create", "create missing_input:*"},
		{"time to live", ttl + sumsByUser, "FROM", "-- why\nFROM", "keep unknown", "keep unknown"},

		{"password", cities, "'csv'", "'csv', 'properties.sasl.password' = 'x'", "keep", "keep"},
		{"column at the end of a line", cities, "zip STRING", "zip STRING, more INT", "keep", "keep"},
		{"format", cities, "'csv'", nullLiteral, "rebuild", "continue continued:*"},
		{"format of keys", byKey, "'key.format' = 'csv'", "'key.format' = 'json'", "rebuild", "continue continued:*"},
		{"option", files, "'watch'", "'null_value' = 'NA', 'watch'", "rebuild", "continue continued:*"},
		{"moved cell", cities, "city STRING, zip STRING", "zip STRING, city STRING", "rebuild", "continue continued:*"},
		{"moved cell in a file", files, "f (id INT, city STRING)", "f (city STRING, id INT)", "rebuild", "continue continued:*"},
		{"required column", cities, "people (id INT", "people (id INT NOT NULL", "rebuild", "continue continued:*"},
		{"default start", cities, "'csv'", "'csv', 'scan.startup.mode' = 'earliest-offset'", "keep", "keep"},
		{"start", cities, "'csv'", "'csv', 'scan.startup.mode' = 'latest-offset'", "keep continued:*", "keep continued:*"},
		{"format below a derivation", perCity, "'csv');" + createView + "city, count(*)", nullLiteral + ");" + createView + "city, count(*) + 1",
			"rebuild", "derive continued:*"},
		{"format below stored rows", cities, "'csv');" + createView + "id,", nullLiteral + ");" + createView + "id, id + 1 AS next,",
			"rebuild", "derive continued:*"},
		{"format below a keyed sink", csvPeople + keyed + "INSERT INTO o SELECT id, city FROM people;", "'csv'", nullLiteral,
			"rebuild", "continue continued:*"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := tables + c.before
			if c.before == "" {
				text = tables + copies
			}
			before, next := compile(t, text), compile(t, strings.ReplaceAll(text, c.old, c.now))
			for want, observer := range map[*string]change.Observer{&c.replayable: {}, &c.expired: expiredInputs} {
				u, err := next.Upgrade(before, exactBefore(before, observer))
				if c.before == "" {
					u.Changes = slices.DeleteFunc(u.Changes, func(c model.OutputChange) bool { return !c.View })
				}
				if got := coverageOf(u); got != *want || err != nil {
					t.Errorf("got %q, %v; want %q", got, err, *want)
				}
			}
		})
	}
}

// The exception of a view that continues promises the new options for new records.
func TestAViewContinuesWithTheFieldsThatAreNowRequired(t *testing.T) {
	const text = "CREATE TABLE t (id INT) WITH ('connector' = 'kafka', 'topic' = 't', 'format' = 'json'%s);" +
		createView + "id FROM t;"
	lenient, strict := compile(t, fmt.Sprintf(text, "")), compile(t, fmt.Sprintf(text, ", 'json.fail-on-missing-field' = 'true'"))
	for before, next := range map[*Job]*Job{lenient: strict, strict: lenient} {
		u, err := next.Upgrade(before, exactBefore(before, expiredInputs))
		if got := coverageOf(u); got != "continue continued:*" || err != nil {
			t.Fatalf("got %q, %v", got, err)
		}
		for _, n := range u.Job.plan.Nodes {
			if scan, ok := n.Op.(plan.Scan); ok && scan.Optional[0] != (next == lenient) {
				t.Errorf("%s still reads id as before: optional is %v", n.Name, scan.Optional[0])
			}
		}
	}
}

// That also holds for an output that runs on with its old nodes, and if the format already requires each field.
func TestExceptionOfANewlyRequiredColumn(t *testing.T) {
	for _, option := range []string{"json.ignore-parse-errors", "json.fail-on-missing-field"} {
		text := "CREATE TABLE t (id INT, x INT) WITH ('connector' = 'kafka', 'topic' = 't', 'format' = 'json', '" + option +
			"' = 'true');CREATE TABLE o (id INT, x INT, PRIMARY KEY (id) NOT ENFORCED) " +
			"WITH ('connector' = 'delta', 'table' = 'o'); INSERT INTO o SELECT id, x FROM t;"
		before := compile(t, text)
		facts := exactBefore(before, expiredInputs)
		u, err := compile(t, strings.Replace(text, "x INT", "x INT NOT NULL", 1)).Upgrade(before, facts)
		if got := coverageOf(u); got != "continue continued:*" || err != nil {
			t.Fatalf("%s: got %q, %v", option, got, err)
		}
		for _, n := range u.Job.plan.Nodes {
			if change.IsScan(n) && n.Schema.Fields[n.Schema.Index("x")].Nullable {
				t.Errorf("%s: %s still accepts a null", option, n.Name)
			}
		}
	}
}

// An exception follows its columns through later changes, until a rebuild ends it.
func TestExceptionsAreCarried(t *testing.T) {
	const query = createView + "uid, count(*) AS n, sum(amount) AS total FROM orders GROUP BY uid;"
	ofTotal := coverage.Record{Exceptions: []coverage.Exception{{Cause: coverage.PartialRebuild, Columns: []string{"total"}}}}
	for _, c := range []struct {
		name, old, now string
		observer       change.Observer
		record         coverage.Record
		want           string
	}{
		{"kept", "FROM", "-- why\nFROM", expiredInputs, ofTotal, "keep partial_rebuild:total"},
		{"renamed", "AS total", "AS paid", expiredInputs, ofTotal, "derive partial_rebuild:paid"},
		{"computed from it", " FROM", ", sum(amount) + 1 AS more FROM", expiredInputs, ofTotal, "derive partial_rebuild:total,more"},
		{"dropped", ", sum(amount) AS total", "", expiredInputs, ofTotal, "derive"},
		{"in a filter", "BY uid", "BY uid HAVING sum(amount) > 1", expiredInputs, ofTotal, "derive partial_rebuild:*"},
		{"continued", "AS total", "AS paid, max(id) AS last", expiredInputs, ofTotal, "continue partial_rebuild:paid continued:last"},
		{"rebuilt", "AS total", "AS total, max(id) AS last", change.Observer{}, ofTotal, "rebuild"},
		{"unknown is derived", "AS total", "AS paid", expiredInputs, coverage.Parse(""), "derive unknown"},
		{"unknown continues", "AS total", "AS total, max(id) AS last", expiredInputs, coverage.Parse(""), "continue continued:last unknown"},
		{"unknown is rebuilt", "AS total", "AS total, max(id) AS last", change.Observer{}, coverage.Parse(""), "rebuild"},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := compile(t, tables+query)
			facts := exactBefore(before, c.observer)
			facts.Coverage[change.OutputsOf(before.plan)[0].Name] = c.record
			u, err := compile(t, tables+strings.Replace(query, c.old, c.now, 1)).Upgrade(before, facts)
			if got := coverageOf(u); got != c.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

// The stored rows have the values of an earlier expression in total, whatever its present one equals.
func TestExceptionOfAColumnThatRepeatsAnother(t *testing.T) {
	const query = createView + "id, uid, uid AS total FROM orders;"
	before := compile(t, tables+query)
	facts := exactBefore(before, expiredInputs)
	facts.Coverage[change.OutputsOf(before.plan)[0].Name] = coverage.Record{
		Exceptions: []coverage.Exception{{Cause: coverage.Continued, Columns: []string{"total"}}},
	}
	u, err := compile(t, tables+strings.Replace(query, " FROM", ", id AS copy FROM", 1)).Upgrade(before, facts)
	if got := coverageOf(u); got != "derive continued:uid,total" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// A rebuild is exact only if the answers about its inputs say so.
func TestCoverageOfARebuild(t *testing.T) {
	before := compile(t, tables+sumsByUser)
	for want, in := range map[string]change.Input{
		"rebuild":                 {},
		"rebuild missing_input:*": {Unread: "retention has deleted its oldest records"},
		"rebuild cdc_history:*":   {InputRead: model.InputRead{Missing: "it has only the current rows"}, Snapshot: true},
		"rebuild unknown":         {Unexamined: true},
	} {
		facts := exactBefore(before, change.Observer{Input: func(change.Reread) (change.Input, error) { return in, nil }})
		u, err := before.Rebuild(before, "1", []string{"v"}, facts)
		if got := coverageOf(u); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

// A second table over a topic has its own position, whatever the table beside it has read.
func TestABackfillDoesNotTakeThePositionOfTheLiveReader(t *testing.T) {
	const table = "CREATE TABLE %s (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'events'%s);"
	live := fmt.Sprintf(table, "live", ", 'scan.startup.mode' = 'latest-offset'")
	before := compile(t, live+createView+"id FROM live;")
	for name, text := range map[string]string{
		"beside it":           fmt.Sprintf(table, "past", "") + createView + "id FROM live UNION ALL SELECT id FROM past;",
		"with the same start": strings.Replace(live, "live", "past", 1) + createView + "id FROM live UNION ALL SELECT id FROM past;",
		"in its place":        fmt.Sprintf(table, "past", "") + createView + "id FROM past;",
	} {
		u, err := compile(t, live+text).Upgrade(before, exactBefore(before, expiredInputs))
		if err != nil {
			t.Fatal(name, err)
		}
		if !slices.ContainsFunc(u.Job.plan.Nodes, func(n *plan.Node) bool { return change.IsScan(n) && n.Name == "past@1" }) {
			t.Errorf("%s: the backfill has no source of its own:\n%s", name, graphOf(t, u.Job))
		}
	}
}

func TestAViewIsNotEmptiedForAnInputThatStartsAtItsEnd(t *testing.T) {
	before, next := compile(t, tables+createView+"id FROM orders;"), compile(t, tables+createView+"user_id AS id FROM users;")
	facts := exactBefore(before, change.Observer{Input: func(r change.Reread) (change.Input, error) {
		return change.Input{AtEnd: r.Table == "users"}, nil
	}})
	if _, err := next.Upgrade(before, facts); !strings.Contains(fmt.Sprint(err), "--lose-history v") {
		t.Errorf("without consent: %v", err)
	}
	both := compile(t, tables+createView+"id FROM orders UNION ALL SELECT user_id FROM users;")
	if u, err := both.Upgrade(before, facts); err != nil || waysOf(u) != "rebuild" {
		t.Errorf("an added input loses nothing: got %q, %v", waysOf(u), err)
	}
	facts.LoseHistory = []string{"v"}
	if u, err := next.Upgrade(before, facts); err != nil || waysOf(u) != "lose_history" || !u.Changes[0].Pinned {
		t.Errorf("with consent: got %+v, %v", u.Changes, err)
	}
}

// Somebody has to decide what each option of a source, and each field that optimize.Meaning leaves out, does to the rows.
func TestEveryOptionAndFieldHasAnEffect(t *testing.T) {
	for _, source := range compile(t, tables+copies).connectors.Sources() {
		for _, o := range source.Offered() {
			if _, declared := change.EffectOf(o.Name); !declared {
				t.Errorf("the option %s of %s: add it to optionEffects in project/change/effects.go", o.Name, source.Name)
			}
		}
	}
	// Meaning compares all fields of any other operator, so a new one changes rows.
	for of, fields := range map[reflect.Type]struct{ changeRows, noEffect string }{
		reflect.TypeFor[plan.Scan](): {
			"Source Declared Datasets Columns Optional Format KeyFormat Zone Time Changes Retracts Envelopes TruncateKey Follow Events Version",
			"Order Identity", // the nodes that use them name the columns themselves
		},
		reflect.TypeFor[plan.Format](): {
			"Name Fields Prefix Zone IgnoreErrors Wrapped LogicalTypes Encodings Delimiter Quote Null Comments", "ISOTimes OmitNulls",
		},
		// Which rows are late depends on their arrival, and is no part of a query's result.
		reflect.TypeFor[plan.EventTime](): {"Field Value Where", "Lag Idle FollowClock MaxAhead"},
		// A rejected record is no input of the query, and a TTL makes the coverage unknown.
		reflect.TypeFor[plan.Plan](): {"Nodes TTL", "Errors Balanced"},
		reflect.TypeFor[plan.Materialize](): {
			"Table PartitionBy", "Comment Properties Definition Fingerprint Staged Continued Carry FormerKey GroupIDs",
		},
		reflect.TypeFor[plan.Write](): {"Sink Changes Format KeyFormat", "Failover Switch"},
	} {
		for _, f := range reflect.VisibleFields(of) {
			if f.IsExported() && !slices.Contains(strings.Fields(fields.changeRows+" "+fields.noEffect), f.Name) {
				t.Errorf("%s.%s has no declared effect: compare it in project/change/effects.go, and list it here", of, f.Name)
			}
		}
	}
}

func TestLineageOfCoverage(t *testing.T) {
	const lake = "CREATE TABLE t (k INT, a INT, b INT, c INT) WITH ('connector' = 'delta', 'table' = 'gold.t');"
	for query, want := range map[string]string{
		"k, a + b AS s FROM t":                                  "[{gold.t [] map[a:[s] b:[s] k:[k]]}]",
		"k, a FROM t WHERE c > 0":                               "[{gold.t [c] map[a:[a] k:[k]]}]",
		"k, sum(a) FILTER (WHERE b > 0) AS s FROM t GROUP BY k": "[{gold.t [k] map[a:[s] b:[s]]}]",
		"k, sum(a) AS s FROM t GROUP BY k HAVING max(b) > 0":    "[{gold.t [b k] map[a:[s]]}]",
		"count(*) AS n FROM t WHERE k > 0":                      "[{gold.t [k] map[]}]",
		"id, a FROM orders JOIN t ON uid = k":                   "[{gold.t [k] map[a:[a]]}]",
		"a FROM t UNION ALL SELECT b FROM t":                    "[{gold.t [] map[a:[a] b:[a]]}]",
		"k, a FROM t ORDER BY b LIMIT 3":                        "[{gold.t [b] map[a:[a] k:[k]]}]",
		"id FROM orders":                                        "[]",
	} {
		out := change.OutputsOf(compile(t, tables+lake+createView+query).plan)[0]
		if got := fmt.Sprint(change.InputsOf(out.Node)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", query, got, want)
		}
	}
}

// A record that only the new query rejects leaves a key behind, which the old query must find again.
func TestConditionsOfRecallingKeys(t *testing.T) {
	const text = "CREATE TABLE t (id INT, a INT, b INT) WITH ('connector' = 'kafka', 'topic' = 't', 'format' = 'json');" +
		"CREATE TABLE o (id INT, x INT, PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'delta', 'table' = 'o');" +
		"INSERT INTO o SELECT id, a FROM t;"
	const drop = "SET 'errors' = 'drop';"
	for _, c := range []struct {
		policy, old, now string
		recalls          bool
	}{
		{"", "id, a FROM", "id, b FROM", false},
		{drop, "id, a FROM", "id, a + 1 FROM", false},
		{drop, "id, a FROM", "id, b FROM", true},
		{drop, "id, a FROM", "id, 9 % a FROM", true},
		{drop, "a INT, b", "a INT NOT NULL, b", true},
	} {
		before := compile(t, c.policy+text)
		u, err := compile(t, c.policy+strings.Replace(text, c.old, c.now, 1)).Upgrade(before, exactBefore(before, change.Observer{}))
		if got := strings.Contains(fmt.Sprint(u.Changes), "find the keys"); got != c.recalls || err != nil {
			t.Errorf("%s%s: recalls is %v, %v", c.policy, c.now, got, err)
		}
	}
}
