package bench

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/objstore/meter"
)

const (
	commitsPerDay = 8640 // at the default interval
	eventColumns  = "(k BIGINT, n BIGINT, t BIGINT)"
)

// repeatedQuery counts the requests of a lookup through the SQL server, in a lake with as many tables as views.
func (f *fleet) repeatedQuery() error {
	var create strings.Builder
	for i := range f.opts.Views {
		fmt.Fprintf(&create, "CREATE TABLE gold.t%d AS SELECT range AS k, 2 * range AS n FROM range(1000);", i)
	}
	if err := f.sql(create.String()); err != nil {
		return err
	}
	port, err := f.serve(`ready.*-p (\d+)\D`,
		"sql", "--lake", f.bucket.url("lake"), "--listen", "127.0.0.1:0", "--job-manager", f.managers[0].rest)
	if err != nil {
		return err
	}
	conn, err := pgconn.Connect(f.ctx, "postgres://bench@127.0.0.1:"+port+"/lake?sslmode=disable")
	if err != nil {
		return err
	}
	defer conn.Close(f.ctx)
	const repeats = 20
	queries := func() error {
		for k := range repeats {
			results, err := conn.Exec(f.ctx, fmt.Sprint("SELECT n FROM gold.t0 WHERE k = ", k)).ReadAll()
			if err != nil {
				return err
			}
			if got := fmt.Sprintf("%s", results[0].Rows); got != fmt.Sprintf("[[%d]]", 2*k) {
				return fmt.Errorf("bench: the query for the key %d returned %s", k, got)
			}
		}
		return nil
	}
	if err := queries(); err != nil {
		return err
	}
	w, err := f.measure(queries)
	log := w.requests.Matching(f.bucket.prefix + "lake/")
	f.report("requests of a repeated query", float64(len(log))/repeats, "")
	f.report("time of a repeated query", w.took.Seconds()/repeats, "s")
	f.reportRequests("query", log, repeats)
	return err
}

// partitions measures the pauses of a view that gets rows for 300 partitions in every checkpoint.
func (f *fleet) partitions() error {
	return f.longestPause(300, "CREATE MATERIALIZED VIEW target PARTITIONED BY (k) AS SELECT * FROM events;")
}

// oldLog measures the pauses of a table with a month of log entries, all of which have expired.
func (f *fleet) oldLog() error {
	if f.opts.S3 != "" {
		return errors.New("bench: the case old-log backdates objects, which only the built-in server can: remove --s3")
	}
	f.bucket.backdate.Store(int64(40 * 24 * time.Hour))
	const create = "CREATE TABLE target " + eventColumns + " TBLPROPERTIES ('delta.checkpointInterval' = '2')"
	if err := f.sql(create); err != nil {
		return err
	}
	if err := f.bucket.padLog(f.ctx, "target", cmp.Or(f.opts.Age, 260_000)); err != nil {
		return err
	}
	f.bucket.backdate.Store(0)
	return f.longestPause(chainKeys, "INSERT INTO target SELECT * FROM events;")
}

// longestPause runs a statement that copies the events to the table target.
func (f *fleet) longestPause(keys int64, statement string) error {
	f.bucket.meter.SetLatency(f.opts.Latency)
	if err := errors.Join(f.input.feed(f.ctx, keys, 0), f.submit("load", eventsTable+statement)); err != nil {
		return err
	}
	if err := f.await("target", f.input.sums); err != nil {
		return err
	}
	w, err := f.measure(func() error { return f.input.feed(f.ctx, keys, f.opts.Duration) })
	if err != nil {
		return err
	}
	f.bucket.meter.SetLatency(0)
	commits, err := f.bucket.commits(f.ctx, "target", w.requests)
	if err != nil {
		return err
	}
	longest, last := time.Duration(0), w.began
	for _, c := range append(commits, tableCommit{at: w.began.Add(w.took)}) {
		longest, last = max(longest, c.at.Sub(last)), c.at
	}
	f.report("longest pause of commits", longest.Seconds(), "s")
	f.report("objects deleted meanwhile", float64(w.requests.Matching("lake/target/").Count(meter.Delete)), "")
	f.reportUsage("busy", w)
	f.reportRequests("minute", w.requests, w.took.Minutes())
	return f.await("target", f.input.sums)
}

// catchUp measures how long a view takes for a day of commits that its input got while it was stopped.
func (f *fleet) catchUp() error {
	commits := cmp.Or(f.opts.Age, commitsPerDay)
	if err := f.sql("CREATE TABLE input " + eventColumns + "; INSERT INTO input VALUES (0, 1, 0)"); err != nil {
		return err
	}
	runUntil := func(sum int) error {
		if err := f.submit("total", sumsView("total", "input")); err != nil {
			return err
		}
		return f.await("total", map[int64]int64{0: int64(sum)})
	}
	if err := runUntil(1); err != nil {
		return err
	}
	if err := errors.Join(f.command("stop", "total"), f.bucket.repeatInsert(f.ctx, "input", commits)); err != nil {
		return err
	}
	w, err := f.measure(func() error { return runUntil(1 + commits) })
	f.report(fmt.Sprintf("catching up on %d commits", commits), w.took.Seconds(), "s")
	f.report("CPU time", w.cpu.Seconds(), "s")
	f.reportRequests("commit of the input", w.requests, float64(commits))
	return err
}

// startCost measures the start of one job that has all views, until each has committed its first rows.
func (f *fleet) startCost() error {
	text := eventsTable
	for i := range f.opts.Views {
		text += sumsView(f.view(i), fmt.Sprint("events WHERE t > ", i)) // so that no two share their operators
	}
	if err := f.input.feed(f.ctx, chainKeys, 0); err != nil {
		return err
	}
	w, err := f.measure(func() error {
		err := f.submit("views", text)
		for i := 0; i < f.opts.Views && err == nil; i++ {
			err = f.await(f.view(i), f.input.sums)
		}
		return err
	})
	f.report("CPU time until all views have rows", w.cpu.Seconds(), "s")
	f.report("time until all views have rows", w.took.Seconds(), "s")
	f.report("memory", float64(f.rss()>>20), "MiB")
	f.reportRequests("view", w.requests, float64(f.opts.Views))
	return err
}
