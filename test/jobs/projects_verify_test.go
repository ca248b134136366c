package jobs

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/test/rig"
)

func TestVerifyChecksContinuedViews(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	views := func(total, row string) {
		p.Write("a.sql", numbersTable+"CREATE MATERIALIZED VIEW s.sum AS SELECT sum(v) AS v"+total+" FROM n;"+
			"CREATE MATERIALIZED VIEW s.copy AS SELECT v"+row+" FROM n")
	}
	views("", "")
	p.Write("b.sql", "CREATE MATERIALIZED VIEW s.twice AS SELECT 2 * v AS v FROM s.sum")
	p.apply()
	p.send(`{"v": 1}`, `{"v": 5}`)
	p.sums("6 6 12", "sum", "copy", "twice")
	p.expire()

	views(", count(*) AS records", ", text")
	p.apply("--yes")
	p.send(`{"v": 2, "text": "a"}`, `{"v": 8}`)
	p.sums("16 16 32", "sum", "copy", "twice")
	out := p.prod("verify", "--strict")
	shows(t, out, "coverage: limited\nexception: records: exact only")
	shows(t, out, "coverage: exact")
	shows(t, out, " skipped; further checks: 2 equal, 0 different; 0 not fully checked\n")
	shows(t, p.prod("verify", "s.twice", "-o", "json"), `"coverage":{"state":"exact"}`)
	shows(t, p.prod("verify", "s.sum"), "onward check: equal")
}

func TestVerifyAgainstASnapshotOfPostgres(t *testing.T) {
	testenv.Part(t, "databases")
	t.Parallel()
	testVerifyAgainstASnapshot(t, newPostgresDatabase(t), newPostgresDatabase(t))
}

func TestVerifyAgainstASnapshotOfMySQL(t *testing.T) {
	testenv.Part(t, "databases")
	t.Parallel()
	for address := range strings.SplitSeq(testenv.Server(t, "mysql", "WEIR_MYSQL"), ",") {
		t.Run(address, func(t *testing.T) {
			t.Parallel()
			testVerifyAgainstASnapshot(t, newMySQLDatabase(t, address), newMySQLDatabase(t, address))
		})
	}
}

// other is a database of the same server. Taking its snapshot in place of the right one plants a wrong row.
func testVerifyAgainstASnapshot(t *testing.T, db, other testDatabase) {
	other.run("CREATE TABLE items (id int PRIMARY KEY, v bigint, w bigint);" +
		"INSERT INTO items VALUES (0, 0, 0), (1, 1, 1), (2, 77, 2)")
	p := newFollowedView(t, db, "")
	check := func(view string, from testDatabase, patience time.Duration) (*sql.FurtherCheck, string) {
		t.Helper()
		o := sql.Options{Lake: p.cluster.options.Lake, Verify: sql.VerifyOptions{Patience: patience}}
		o.External.Connectors = builtin.Connectors()
		o.External.Reveal = func(options map[string]string) (map[string]string, error) {
			options = maps.Clone(options)
			options["url"] = from.url
			return options, nil
		}
		s, rows := must(sql.New(t.Context(), o))(t), new(lines)
		defer func() { rig.Check(t, s.Close()) }()
		v := must(s.Verify(t.Context(), view, -1, rows))(t)
		if v.Verdict != sql.Unverifiable || !v.Unsupported || v.Further == nil {
			t.Fatalf("got %+v", v)
		}
		return v.Further, fmt.Sprint(*v.Further, *rows)
	}
	expect := func(view string, from testDatabase, patience time.Duration, want sql.Verdict, says string) {
		t.Helper()
		if c, text := check(view, from, patience); c.Verdict != want || !strings.Contains(text, says) {
			t.Errorf("%s: got %s, want %s: %s", view, text, want, says)
		}
	}
	p.follows("UPDATE items SET v = 5 WHERE id = 0; UPDATE items SET v = 0 WHERE id = 0; DELETE FROM items WHERE id = 9")
	expect("s.totals", db, testenv.Patience, sql.Equal, "snapshot")
	expect("s.few", db, testenv.Patience, sql.Equal, "snapshot")
	expect("s.few", other, 3*time.Minute, sql.Different, "77") // an idle view records its position once a minute
	p.awaitSlots(db, 1)

	// One view changes all the time, and returns to its earlier rows. The other one does not change.
	var writer sync.WaitGroup
	var done atomic.Bool
	writer.Go(func() {
		for i := 0; !done.Load(); i++ {
			db.run(fmt.Sprintf("UPDATE items SET v = %d WHERE id = 100", i%50))
		}
	})
	for range 3 {
		if c, text := check("s.totals", db, testenv.Patience); c.Verdict == sql.Different {
			t.Errorf("a false alarm: %s", text)
		}
	}
	expect("s.few", db, 0, sql.Equal, "snapshot")
	done.Store(true)
	writer.Wait()

	client := must(api.NewClient(api.Options{Addresses: []string{p.cluster.address}}))(t)
	must(client.CancelJob(t.Context(), "serve"))(t)
	testenv.Eventually(t, "the end of the job", func() bool {
		return must(client.Job(t.Context(), "serve"))(t).End >= 0
	})
	db.run("UPDATE items SET v = 9 WHERE id = 1")
	expect("s.few", db, 0, sql.Unverifiable, "may be no fault")
}
