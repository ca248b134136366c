package node_test

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/history"
	"github.com/weirstream/weir/schedule/book"
)

var day = time.Date(2026, 5, 1, 2, 0, 0, 0, time.UTC)

// said is what people read of events.
func said(events []api.Event) string {
	var out []string
	for _, e := range events {
		out = append(out, strings.Join(slices.DeleteFunc([]string{e.At.Format("15:04"), string(e.Kind), e.Name, e.ID, e.What, e.By, e.Text}, func(s string) bool { return s == "" }), " "))
	}
	return strings.Join(out, "\n")
}

// Streams, tasks and tables are in one order, and a name has what is about it alone.
func TestNewest(t *testing.T) {
	us := func(minutes int) int64 { return day.Add(time.Duration(minutes) * time.Minute).UnixMicro() }
	jobs := []jobmanager.Info{{ID: "clean-1", Pipeline: "clean", Phase: "running", Reason: "no disk", Submitted: day, Changed: day.Add(6 * time.Minute), Failures: []jobmanager.Failure{{Last: day.Add(5 * time.Minute), Reason: "no disk"}}}}
	dags := &book.State{Runs: map[string]*book.Run{"nightly/r1": {DAG: "nightly", ID: "r1", Phase: book.Succeeded, Began: us(1), Ended: us(4), Tasks: map[string]*book.Task{
		"load": {Phase: book.Succeeded, Tries: []book.Try{{Try: 1, Began: us(1), Ended: us(2), Reason: "exit code 1"}, {Try: 2, Began: us(2), Ended: us(3)}}},
	}}}}
	all := func() []api.Event {
		return slices.Concat(history.Jobs(jobs), history.Runs(dags), []api.Event{{At: day.Add(3 * time.Minute), Kind: api.TableEvent, Name: "gold.sums", ID: "7", What: "WRITE", By: "nightly/load"}})
	}
	for _, tt := range []struct {
		about string
		limit int
		want  string
	}{
		{"", 9, `02:06 job clean clean-1 running
02:05 job clean clean-1 restarted no disk
02:04 run nightly r1 success took 3m0s
02:03 table gold.sums 7 WRITE nightly/load
02:03 task nightly/load r1 success took 1m0s
02:02 task nightly/load r1 failed exit code 1
02:00 job clean clean-1 submitted`},
		{"", 1, "02:06 job clean clean-1 running"},
		{"gold.sums", 9, "02:03 table gold.sums 7 WRITE nightly/load"},
		{"nightly", 2, "02:04 run nightly r1 success took 3m0s\n02:03 table gold.sums 7 WRITE nightly/load"},
		{"night", 9, ""},
	} {
		if got := said(history.Newest(all(), tt.about, tt.limit)); got != tt.want {
			t.Errorf("%d of %q:\n%s\nwant\n%s", tt.limit, tt.about, got, tt.want)
		}
	}
}

// A job that was given up before its second attempt has not restarted.
func TestNeverRestarted(t *testing.T) {
	j := jobmanager.Info{ID: "1", Phase: fsm.Canceled, Attempt: 1, Submitted: day, Failures: []jobmanager.Failure{{Last: day, Reason: "no broker"}}}
	if got := said(history.Jobs([]jobmanager.Info{j})); got != "02:00 job 1 submitted\n02:00 job 1 failed no broker" {
		t.Error(got)
	}
}

// Versions of tables are told with who wrote them, those of one writer together, also those that
// came since the last look.
func TestTables(t *testing.T) {
	lake, now := t.TempDir(), clock.NewFake(day)
	write := func(table, engine, once, note string) {
		t.Helper()
		schema, err := deltalake.SchemaOf[struct{ N int64 }]()
		if err != nil {
			t.Fatal(err)
		}
		d, err := deltalake.Create(t.Context(), deltalake.NewFolderStore(filepath.Join(lake, filepath.FromSlash(table))),
			deltalake.CreateOptions{Schema: schema, IfNotExists: true, Table: deltalake.TableOptions{Engine: engine, Now: now.Now}})
		if err != nil {
			t.Fatal(err)
		}
		now.Advance(time.Minute)
		c := deltalake.Commit{Operation: "WRITE", UserMetadata: note, Metrics: map[string]string{"numOutputRows": "5"}}
		if _, err := d.Commit(deltalake.Once(context.Background(), once, 1), c); err != nil {
			t.Fatal(err)
		}
	}
	note := `{"pipeline":"clean","sink":"out","epoch":1}`
	write("silver/orders", "weir", "a", note)
	write("silver/orders", "weir", "b", note)
	write("gold/sums", "weir-sql", "nightly/r1/load.data/0.0/f00.1", "")
	names, err := catalog.Open(t.Context(), lake, now)
	if err == nil {
		err = names.Create(t.Context(), catalog.Entry{Database: "gold", Name: "days", View: &catalog.View{SQL: "select 1"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	tables := &history.Tables{Lake: lake, Clock: now}
	look := func(want string) {
		t.Helper()
		events, wrong, err := tables.Look(t.Context())
		if err != nil || len(wrong) > 0 {
			t.Fatal(wrong, err)
		}
		if got := said(history.Newest(slices.DeleteFunc(events, func(e api.Event) bool { return e.What != "WRITE" }), "", 9)); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	look(`02:03 table gold.sums 1 WRITE nightly/load.data 5 rows
02:02 table silver.orders 2 WRITE clean 10 rows, versions 1 to 2 since 2026-05-01 02:01:00`)
	write("silver/orders", "weir", "c", note)
	write("gold/sums", "weir-sql", "nightly/r2/load.data.3/0.1/f00.1", "")
	write("gold/sums", "Apache-Spark/4.2", "x/y/z", "")
	look(`02:06 table gold.sums 3 WRITE Apache-Spark/4.2 5 rows
02:05 table gold.sums 2 WRITE nightly/load.data 10 rows, versions 1 to 2 since 2026-05-01 02:03:00
02:04 table silver.orders 3 WRITE clean 15 rows, versions 1 to 3 since 2026-05-01 02:01:00`)
}
