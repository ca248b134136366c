package jobs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/test/rig"
)

// A continuing is a cluster whose job reads events e and a keyed table u from files that are then deleted.
type continuing struct {
	*deriving
	typeOfX string
}

// continuedInput has the records before the first change, and after each.
var continuedInput = []struct{ e, u string }{
	{"1,1,10,1,00:10 2,1,20,2,00:20 3,2,30,3,01:10 4,null,5,4,01:15", "c,1,a,p c,2,b,q c,3,c,q"},
	{"5,1,1,5,01:20 6,3,40,6,02:10", "u,1,d,p d,2,b,q"},
	{"7,1,7,7,03:20", "d,3,c,q"},
}

func newContinuing(t *testing.T, views string) *continuing {
	c := &continuing{&deriving{lake: newLake(t)}, "INT"}
	c.send(0)
	c.restart()
	t.Cleanup(func() { c.c.Close() })
	_, err := c.c.Run(t.Context(), c.request(views))
	rig.Check(t, err)
	return c
}

func (c *continuing) send(batch int) {
	write := func(table, records, format string) {
		var text string
		for record := range strings.FieldsSeq(records) {
			var values []any
			for value := range strings.SplitSeq(record, ",") {
				values = append(values, value)
			}
			text += fmt.Sprintf(format, values...) + "\n"
		}
		path := filepath.Join(c.dir, table, fmt.Sprint(batch, ".json"))
		rig.Check(c.t, os.Rename(rig.WriteFile(c.t, path+".tmp", text), path))
	}
	const row = `{"uid":%[2]s,"name":%[3]q,"r":%[4]q}`
	write("e", continuedInput[batch].e, `{"id":%s,"k":%s,"x":%s,"y":%s,"ts":"2026-01-01 00:%s"}`)
	write("u", continuedInput[batch].u, `{"op":%[1]q,"before":`+row+`,"after":`+row+`}`)
}

func (c *continuing) expire() {
	for _, table := range []string{"e", "u"} {
		rig.Check(c.t, os.RemoveAll(filepath.Join(c.dir, table, "0.json")))
	}
}

func (c *continuing) request(views string) node.RunRequest {
	const files = "'connector' = 'filesystem', 'source.monitor-interval' = '20', 'path' = "
	c.build(fmt.Sprintf(`SET 'sql.dialect' = 'spark';
		CREATE TABLE e (id INT, k INT, x %[2]s, y INT, ts TIMESTAMP, WATERMARK FOR ts AS ts)
			WITH (`+files+`'%[1]s/e/*.json', 'format' = 'json');
		CREATE TABLE u (uid INT, name STRING, r STRING, PRIMARY KEY (uid) NOT ENFORCED)
			WITH (`+files+`'%[1]s/u/*.json', 'format' = 'debezium-json');`, c.dir, c.typeOfX) + views)
	return node.RunRequest{Pack: packIn(c.dir), KeyGroups: 4}
}

// change upgrades the job with consent, and returns the records of its plan.
func (c *continuing) change(views string, lose ...string) []api.OutputChange {
	c.t.Helper()
	r := c.request(views)
	r.SkipState, r.LoseHistory = true, lose
	p, err := c.c.Preview(c.t.Context(), r, "views")
	if rig.Check(c.t, err); p.Refused != "" {
		c.t.Fatal(p.Refused)
	}
	_, err = c.c.Upgrade(c.t.Context(), r, "views")
	rig.Check(c.t, err)
	return p.Changes
}

func (c *continuing) text(s *deltalake.Snapshot) string {
	return strings.NewReplacer(`"`, "", "null", "-").Replace(strings.Join(c.rows(s), " "))
}

// become waits until the views v0, v1 and so on have some rows, and the job has settled.
func (c *continuing) become(rows ...string) {
	c.t.Helper()
	testenv.Within(c.t, testenv.Patience, "the rows", func() error {
		j := c.c.Jobs.Last("views")
		if j.Phase != fsm.Running {
			return fmt.Errorf("the job is %s: %s", j.Phase, j.Reason)
		}
		if _, err := c.c.Jobs.Checkpoint(c.t.Context(), j.ID, false); err != nil || sqljob.Rebuilding(&j.Graph) != nil {
			return errors.Join(err, errors.New("the job has not settled"))
		}
		var errs []error
		for i, want := range rows {
			if got := c.text(c.open(viewName(i)).Latest()); got != want {
				errs = append(errs, fmt.Errorf("%s has %q, want %q", viewName(i), got, want))
			}
		}
		return errors.Join(errs...)
	})
}

func numberedViews(queries ...string) (text string) {
	for i, query := range queries {
		if strings.HasPrefix(query, "SELECT") {
			query = "AS " + query
		}
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW %s %s;\n", viewName(i), query)
	}
	return text
}

const (
	inMinutes = " FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) "
	ranked    = " FROM (SELECT *, row_number() OVER (ORDER BY x DESC) AS n FROM e) "
)

// continuedViews has three versions of each view, with a part of what the change to it loses, and the rows that follow.
var continuedViews = [][3]struct{ query, loses, rows string }{{
	{"SELECT id, x FROM e WHERE id < 3", "", "1,10 2,20"},
	{"SELECT id, x, y FROM e WHERE id > 5", "", "1,10,- 2,20,- 6,40,6"},
	{"PARTITIONED BY (z) AS SELECT CAST(id AS STRING) AS id, y AS z FROM e", "x is dropped", "1,- 2,- 6,6 7,7"},
}, {
	{"SELECT id, x FROM e WHERE k = 1", "", "1,10 2,20"},
	{"SELECT id AS i, x, x * 2 + id AS z FROM e WHERE k = 1", "", "1,10,21 2,20,42 5,1,7"},
	{"SELECT id AS i FROM e WHERE k = 1", "z is dropped", "1 2 5 7"},
}, {
	{"SELECT k, sum(x) AS s, max(x) AS m FROM e GROUP BY k", "", "1,30,20 2,30,30 -,5,5"},
	{"SELECT k, sum(x) AS s, max(x) AS m, sum(y) AS t FROM e GROUP BY k", "sum(y) in v2 counts only",
		"1,31,20,5 2,30,30,- 3,40,40,6 -,5,5,-"},
	{"SELECT sum(x) AS s, max(x) AS m, sum(y) AS t FROM e", "k is dropped", "113,40,18"},
}, {
	{"SELECT k, count(DISTINCT y % 2) AS n FROM e WHERE id < 4 GROUP BY k", "", "1,2 2,1"},
	{"SELECT k AS g, count(DISTINCT y % 2) AS n FROM e GROUP BY k", "", "1,2 2,1 3,1"},
	{"SELECT k AS g, y, count(DISTINCT y % 2) AS n FROM e GROUP BY k, y", "", "1,7,1 1,-,2 2,-,1 3,-,1"},
}, {
	{"SELECT uid, name FROM u", "", "1,a 2,b 3,c"},
	{"SELECT uid, name, r FROM u", "", "1,d,p 3,c,-"},
	{"SELECT uid, name, r FROM u WHERE name <> 'z'", "", "1,d,p"},
}, {
	{"SELECT id, name FROM e JOIN u ON k = uid", "", "1,a 2,a 3,b"},
	{"SELECT id, name, y FROM e JOIN u ON k = uid", "", "1,d,- 2,d,- 5,d,5 6,c,6"},
	{"SELECT id, name, y FROM e LEFT JOIN u ON k = uid", "", "1,d,- 2,d,- 3,-,- 5,d,5 6,-,6 7,d,7"},
}, {
	{"SELECT id, name FROM e LEFT JOIN u ON k = uid WHERE id > 1", "", "2,a 3,b 4,-"},
	{"SELECT id, name FROM e LEFT JOIN u ON k = uid WHERE id > 5", "", "2,d 3,- 4,- 6,c"},
	{"SELECT id, name, y FROM e LEFT JOIN u ON k = uid", "no longer updated", "2,d,- 3,-,- 4,-,- 6,c,- 7,d,7"},
}, {
	{"SELECT id FROM e WHERE id = 1", "", "1"},
	{"SELECT id, name FROM e JOIN u ON k = uid", "", "1,- 5,d 6,c"},
	{"SELECT id, name FROM e JOIN u ON k = uid", "", "1,- 5,d 7,d"},
}, {
	{"SELECT id, x" + ranked + "WHERE n < 3", "", "2,20 3,30"},
	{"SELECT id, x, y" + ranked + "WHERE n < 3", "", "3,30,- 6,40,6"},
	{"SELECT id, x, y" + ranked + "WHERE n < 3", "", "3,30,- 6,40,6"},
}, {
	{"SELECT minute(window_start) AS m, sum(x) AS s" + inMinutes + "GROUP BY window_start, window_end", "", "0,30"},
	{"SELECT minute(window_start) AS m, sum(x) AS s, count(*) AS n" + inMinutes + "GROUP BY window_start, window_end",
		"count(*) in v9 counts only", "0,30,- 1,36,1"},
	{"SELECT minute(window_start) AS m, count(*) AS n" + inMinutes + "WHERE y > 6 GROUP BY window_start, window_end",
		"s is dropped", "0,- 1,1 2,1"},
}, {
	{"SELECT k, min(x) AS m FROM e WHERE k > 0 GROUP BY k", "", "1,10 2,30"},
	{"SELECT k, min(x) AS m FROM e JOIN u ON k = uid GROUP BY k", "", "1,1 2,30 3,40"},
	{"SELECT k, min(x) AS m FROM e JOIN u ON k = uid GROUP BY k HAVING sum(y) > 0", "stays as it is", "1,1 2,30 3,40"},
}, { // the first aggregate has the ids of the stored rows
	{"SELECT k, max(y) AS m FROM e WHERE id <> 4 GROUP BY k", "", "1,2 2,3"},
	{"SELECT k, max(y) AS m FROM e WHERE id <> 4 GROUP BY k HAVING min(id) > 0", "stays as it is", "1,5 2,3 3,6"},
	{"SELECT k, max(y) AS m FROM e WHERE id <> 4 GROUP BY k HAVING min(id) > 0", "", "1,7 2,3 3,6"},
}}

func TestViewsContinueAfterRetention(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	var c *continuing
	for step := range continuedInput {
		var queries, rows []string
		for _, v := range continuedViews {
			queries, rows = append(queries, v[step].query), append(rows, v[step].rows)
		}
		if step == 0 {
			c = newContinuing(t, numberedViews(queries...))
			c.become(rows...)
			c.expire()
			continue
		}
		for i, change := range c.change(numberedViews(queries...)) {
			got, want := strings.Join(change.Loses, "; "), continuedViews[i][step].loses
			if !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("change %d of %s loses %q, want %q", step, change.Name, got, want)
			}
		}
		c.send(step)
		c.restart()
		_, _ = c.c.Jobs.Checkpoint(t.Context(), c.running(), false) // its commits may be under way
		c.restart()
		c.become(rows...)
	}
}

// An added column rewrites no file, a failing query can be corrected, and totals survive a retyped source column.
func TestContinuedViewsSurviveAFailingQuery(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	const totals = "SELECT sum(x) AS s, max(x) AS m, count(DISTINCT x) AS n%s FROM e"
	views := func(more, total string) string {
		return numberedViews("SELECT x"+more+" FROM e WHERE k = 1", fmt.Sprintf(totals, total))
	}
	c := newContinuing(t, views("", ""))
	c.become("10 20", "65,30,4")
	c.expire()
	files := c.open("v0").Latest().Files()
	added := c.change(views(", y", ""))[0]
	c.become("10,- 20,-", "65,30,4")
	if now := c.open("v0").Latest().Files(); added.ReplacesRows || len(now) != len(files) || now[0].Path != files[0].Path {
		t.Errorf("an added column has replaced the files: %+v", added)
	}

	c.change(views(", y, id", ", sum(x DIV (id - 5)) AS t"))
	c.send(1)
	testenv.Eventually(t, "the job to fail", func() bool { return len(c.c.Jobs.Last("views").Failures) > 0 })
	c.typeOfX = "DOUBLE"
	c.change(views(", y, k", ", sum(y) AS u"))
	c.become("1,5,1 10,-,- 20,-,-", "106,40,6,11")
}

func TestLostHistoryNeedsItsNameAndComesBack(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	const count = "SELECT count(*) AS n FROM e"
	c := newContinuing(t, numberedViews("SELECT k, sum(x) AS s FROM e WHERE k > 0 GROUP BY k", count))
	c.become("1,30 2,30", "4")
	c.expire()
	good := numberedViews("SELECT k, sum(x) AS s FROM e GROUP BY k", count)
	c.change(good)
	c.send(1)
	c.become("1,31 2,30 3,40", "6")
	_, err := c.c.Rebuilds.Rebuild(t.Context(), "views", api.RebuildRequest{ID: "1", Tables: []string{"v0"}})
	if err == nil || !strings.Contains(err.Error(), "--lose-history v0") {
		t.Fatalf("a rebuild of the only copy gives %v", err)
	}

	c.change(numberedViews("SELECT k, max(y) AS m FROM e GROUP BY k", count), "v0")
	c.send(2)
	c.become("1,7 3,6", "7")
	var info api.JobInfo
	testenv.Eventually(t, "the job to stop", func() bool { // the leader may be merging its sources
		_, _ = c.c.Jobs.Stop(t.Context(), c.c.Jobs.Last("views").ID, false)
		info, err = c.c.Jobs.Job("views")
		return err == nil && info.Phase.Terminal()
	})
	back := c.request(good)
	pinned := slices.IndexFunc(info.Epochs, func(e fsm.EpochRecord) bool { return e.PinnedUntil > 0 })
	back.Restore = info.Epochs[pinned].Key
	_, err = c.c.Run(t.Context(), back)
	rig.Check(t, err)
	c.become("1,38 2,30 3,40", "7")
}

func TestATTLComesAndGoesOverAKeyedSource(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	views := numberedViews("SELECT uid, name FROM u", "SELECT r, count(*) AS n FROM u GROUP BY r")
	c := newContinuing(t, views)
	c.become("1,a 2,b 3,c", "p,1 q,2")
	c.expire()
	upgrade := func(text string) {
		_, err := c.c.Upgrade(t.Context(), c.request(text), "views")
		rig.Check(t, err)
	}
	upgrade(views + "SET 'table.exec.state.ttl' = '1 d'")
	c.send(1)
	c.become("1,d 3,c", "p,1 q,1")
	upgrade(views)
	c.send(2)
	c.become("1,d", "p,1")
}
