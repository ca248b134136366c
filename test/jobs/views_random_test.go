package jobs

import (
	"fmt"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig"
)

// queriesOf returns the queries of a seed, and the statements that make them the views v0, v1 and so on.
func queriesOf(seed uint64, n int) (queries []string, views string) {
	for i := range n {
		queries = append(queries, withWindows(randomQuery(seed<<16+uint64(i)), seed+uint64(i)))
		views += fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s;\n", i, queries[i])
	}
	return queries, windowViews + views
}

// topics declares the tables as a topic of events, a topic of upserts, and a change log. With unique, the second has
// one event for each key instead.
func topics(unique bool) (text string) {
	for _, t := range tables {
		key, options := "", "'connector' = 'kafka', 'format' = 'json'"
		switch {
		case t.keyed && unique:
			key = ", PRIMARY KEY (id) NOT ENFORCED RELY"
		case t.keyed:
			key, options = ", PRIMARY KEY (id) NOT ENFORCED", "'connector' = 'upsert-kafka', 'key.format' = 'json', 'value.format' = 'json'"
		case t.bag:
			options = "'connector' = 'kafka', 'format' = 'debezium-json'"
		}
		text += fmt.Sprintf("CREATE TABLE %s (%s%s) WITH (%s, 'topic' = '%[1]s');\n", t.name, t.columns(), key, options)
	}
	return text
}

// records returns changes as a test pushes them. An upsert has no earlier row, and its delete has only the key.
func (t table) records(changes []change) (all [][]byte) {
	for _, c := range changes {
		var record string
		switch {
		case t.bag && c.before == nil:
			record = `{"op":"c","after":` + t.json(c.after) + "}"
		case t.bag && c.after == nil:
			record = `{"op":"d","before":` + t.json(c.before) + "}"
		case t.bag:
			record = `{"op":"u","before":` + t.json(c.before) + `,"after":` + t.json(c.after) + "}"
		case c.after == nil:
			record = `{"_change_type":"delete","id":` + c.before[0] + "}"
		default:
			record = t.json(c.after)
		}
		all = append(all, []byte(record))
	}
	return all
}

// remaining returns the sorted rows that remain of changes. One that was retracted too often has a minus sign.
func remaining(changes []exec.Row) (all []string) {
	counts := map[string]int{}
	for _, r := range changes {
		if line := lineAt(r.Batch, int(r.At)); r.Gone() {
			counts[line]--
		} else {
			counts[line]++
		}
	}
	for _, line := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, slices.Repeat([]string{line}, max(counts[line], 0))...)
		all = append(all, slices.Repeat([]string{"-" + line}, max(-counts[line], 0))...)
	}
	return all
}

// submit takes a file through the steps of a submission: it is packed, opened, built and admitted. submit returns the job
// and the plan in its pack.
func submit(t *testing.T, text string) (*sqljob.Job, *plan.Plan) {
	l := newLake(t)
	job := l.build(text)
	opened, err := jobfile.OpenPack(builtin.Connectors(), packIn(l.dir))
	rig.Check(l.t, err)
	report, err := jobfile.Check(job.File, opened, nil, jobfile.Deployment{})
	if rig.Check(l.t, err); report.Faults != nil {
		t.Fatal(report.Faults)
	}
	plan, err := opened.Plan(nil)
	rig.Check(l.t, err)
	return job, plan
}

// simulate runs queries in one job under restores, rescaling, eviction and inputs that overtake each other. It returns
// how the views differ from DuckDB at the checkpoints. damage may change the records of a step.
func simulate(t *testing.T, o *oracle, seed uint64, steps []step, damage func([][]byte) [][]byte) (differences []string) {
	queries, views := queriesOf(seed, 2)
	return simulateFile(t, o, seed, topics(false)+views, queries, steps, damage)
}

// simulateFile is simulate for a text that has a view of each query.
func simulateFile(
	t *testing.T, o *oracle, seed uint64, text string, queries []string, steps []step, damage func([][]byte) [][]byte,
) (differences []string) {
	t.Log(text)
	job, p := submit(t, text)
	if seed%2 == 1 { // as a job manager runs it with several subtasks
		p = must(must(sqljob.Balance(job, nil))(t).Plan(nil))(t)
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		_, err := exec.Build(g, p, exec.Options{Connectors: builtin.Connectors(), Test: true})
		return err
	}, nil, streamtest.Hard(seed))
	for s, step := range steps {
		for _, n := range p.Nodes {
			switch op := n.Op.(type) {
			case plan.Values:
				if s == 0 {
					h.Generate(n.Name, len(op.Rows))
				}
			case plan.Scan:
				i := slices.IndexFunc(tables, func(t table) bool { return strings.HasPrefix(n.Name, t.name) })
				streamtest.PushAll(h, n.Name, damage(tables[i].records(step.changes[i])))
			}
		}
		h.Checkpoint()
		o.use(s)
		for i, q := range queries {
			got := remaining(streamtest.Rows[exec.Row](h, job.Compiled.Views[i].Node.Name))
			if difference := o.compare(q, got); difference != "" {
				differences = append(differences, fmt.Sprintf("step %d: %s", s, difference))
			}
		}
		if rejected := streamtest.Rows[exec.Row](h, exec.Rejected); len(rejected) > 0 || differences != nil {
			for _, r := range rejected {
				differences = append(differences, "rejected: "+r.String())
			}
			break
		}
	}
	return differences
}

// compare returns how rows differ from the answer to a query, or "".
func (o *oracle) compare(query string, got []string) string {
	want, err := o.answer(query)
	if err != nil || !slices.Equal(got, want) {
		o.exec("PRAGMA disable_optimizer")
		plain, plainErr := o.answer(query)
		o.exec("PRAGMA enable_optimizer")
		if plainErr == nil && slices.Equal(got, plain) {
			o.t.Logf("DuckDB agrees only without its optimizer: %s", query)
			return ""
		}
	}
	switch {
	case err != nil:
		return fmt.Sprintf("%s\nDuckDB: %.300v", query, err)
	case !slices.Equal(got, want):
		return fmt.Sprintf("%s\n got %.300s\nwant %.300s", query, fmt.Sprint(got), fmt.Sprint(want))
	default:
		return ""
	}
}

// seeds returns those of a test that has n by default. WEIR_VIEW_SEEDS=FROM-TO chooses others.
func seeds(t *testing.T, n int) iter.Seq[uint64] {
	var from, to uint64
	if chosen := os.Getenv("WEIR_VIEW_SEEDS"); chosen == "" {
		return testenv.Seeds(n)
	} else if _, err := fmt.Sscanf(chosen, "%d-%d", &from, &to); err != nil {
		t.Fatalf("WEIR_VIEW_SEEDS=%s: want FROM-TO: %v", chosen, err)
	}
	return func(yield func(uint64) bool) {
		for seed := from; seed <= to && yield(seed); seed++ {
		}
	}
}

// Each seed has two queries. Ten seeds share a history.
func TestRandomQueries(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	o := newOracle(t)
	var steps []step
	loaded := ^uint64(0)
	for seed := range seeds(t, 150) {
		if seed/10 != loaded {
			loaded, steps = seed/10, history(seed/10, 3)
			o.load(steps)
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			for _, difference := range simulate(t, o, seed, steps, slices.Clone) {
				t.Error(difference)
			}
		})
	}
}

func TestLostRecordsAreNoticed(t *testing.T) {
	testenv.QuickPart(t, "sql")
	o, steps, noticed := newOracle(t), history(1, 3), 0
	o.load(steps)
	for seed := range uint64(6) {
		if simulate(t, o, seed, steps, func(all [][]byte) [][]byte { return all[len(all)/2:] }) != nil {
			noticed++
		}
	}
	if noticed < 3 {
		t.Errorf("%d of 6 jobs differ from DuckDB without half of their input", noticed)
	}
}
