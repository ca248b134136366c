package chain

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
)

func second(n int) time.Time { return time.Unix(int64(n), 0) }

// begin runs a job with two unrelated paths: from in to out, and from other to aside.
func begin(b *Board, name string) *Pipeline {
	p := b.Pipeline(dataflow.Pipeline(name))
	p.Begin(dataflow.JobID(name), &dataflow.Graph{
		Operators: []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource}, {Name: "other", Kind: dataflow.KindSource}},
		Edges:     []dataflow.Edge{{From: "in", To: "out"}, {From: "other", To: "aside"}},
	}, time.Minute)
	return p
}

func write(p *Pipeline, now int, table string, version int64) []control.Notice {
	tables := control.Tables{Noticed: true, Writes: []control.TableWrite{{Table: table, Sink: "out", Version: version}}}
	notices, _ := p.Update(second(now), control.To{Job: p.Job}, tables, false)
	return notices
}

// read reports the progress of a reader, which runs on a node that is named after its table.
func read(p *Pipeline, now int, table string, version, changed int64) (due bool) {
	r := control.TableRead{Table: table, Source: "in", Version: version, Changed: changed}
	tables := control.Tables{Noticed: true, Reads: []control.TableRead{r}}
	_, due = p.Update(second(now), control.To{Job: p.Job, Node: table}, tables, false)
	return due
}

func pending(t *testing.T, p *Pipeline, want int) {
	t.Helper()
	if got := max(0, p.Pending()["in"].Unix()); got != int64(want) {
		t.Errorf("the input of %s is pending since %d, want %d", p.Job, got, want)
	}
}

func TestAReaderOfTwoTablesCheckpointsOnce(t *testing.T) {
	b := NewBoard()
	w, r := begin(b, "writer"), begin(b, "reader")
	for _, table := range []string{"a", "b"} {
		read(r, 1, table, 0, -1)
		if got := write(w, 2, table, 1); len(got) != 1 || got[0].Node != table || got[0].Tables[table].Version != 1 {
			t.Errorf("the notices of %s: %+v", table, got)
		}
	}
	first, both, again := read(r, 3, "a", 1, 1), read(r, 3, "b", 1, 1), read(r, 3, "b", 1, 1)
	write(w, 4, "a", 2)
	if compacted := read(r, 5, "a", 2, 1); first || !both || again || compacted {
		t.Errorf("due after one table: %t, both: %t, a repeat: %t, a compaction: %t", first, both, again, compacted)
	}
	write(w, 10, "b", 2)
	write(w, 20, "a", 3)
	if !read(r, 20, "a", 3, 3) {
		t.Error("an input that stays behind holds the other one up")
	}
	if got := w.End(second(30)); len(got) != 2 || got[0].Tables["a"].Written {
		t.Errorf("the notices of the writer's end: %+v", got)
	}
	r.End(second(30))
	b.Keep(nil)
	if len(b.tables)+len(b.pipelines) > 0 {
		t.Errorf("left behind: %v and %v", b.tables, b.pipelines)
	}
}

// A writer that does not know of the commit must not take its announcement back.
func TestACommitOfNoJobIsAnnounced(t *testing.T) {
	b := NewBoard()
	w, r := begin(b, "writer"), begin(b, "reader")
	read(r, 1, "a", 0, -1)
	write(w, 2, "a", 1)
	if got := b.Announce("a", 2); len(got) != 1 || got[0].Tables["a"].Version != 2 {
		t.Errorf("the notices of the commit: %+v", got)
	}
	if got := append(write(w, 3, "a", 1), b.Announce("unread", 1)...); len(got) > 0 {
		t.Errorf("further notices: %+v", got)
	}
}

// Rows that a governed source has read are pending until their checkpoint is committed, however long that takes.
func TestABacklogInARoundIsPending(t *testing.T) {
	p := begin(NewBoard(), "reader")
	report := func(now int, version, limit, read, waiting int64) {
		r := control.TableRead{Table: "t", Source: "in", Version: version, Changed: version}
		r.Gate.Limit = progress.Version{Table: "t", Number: limit}
		p.Update(second(now), control.To{}, control.Tables{Reads: []control.TableRead{r}}, true)
		p.Observe(second(now), "in", read, waiting)
	}
	report(1, 0, 0, 0, 0)
	p.Committed(second(2))
	report(10, 0, 0, 0, 100)
	p.Committed(second(11))
	report(20, 0, 0, 0, 200)
	report(30, 1, 2, 100, 100)
	report(40, 2, 2, 100, 0)
	pending(t, p, 10)
	p.Committed(second(25))
	pending(t, p, 0)
}

func TestInputKeepsItsOrigin(t *testing.T) {
	b := NewBoard()
	w, r := begin(b, "writer"), begin(b, "reader")
	read(r, 1, "a", 0, -1)
	w.Observe(second(5), "other", 0, 1000)
	w.Observe(second(10), "in", 0, 100)
	w.Observe(second(20), "in", 100, 50)
	pending(t, w, 10)
	write(w, 22, "a", 1)
	w.Committed(second(21))
	pending(t, w, 20)
	pending(t, r, 10)
	r.Observe(second(23), "in", 0, 100)
	read(r, 24, "a", 1, 1)
	r.Committed(second(23))
	pending(t, r, 10)
	r.Committed(second(24))
	r.Observe(second(25), "in", 100, 0) // a report that the checkpoint has overtaken
	pending(t, r, 0)

	write(w, 26, "a", 2)
	read(r, 27, "a", 2, 1) // without rows
	pending(t, r, 0)

	w.End(second(30))
	r.End(second(30))
	pending(t, r, 30)
	begin(b, "reader").Observe(second(100), "in", 0, 0)
	pending(t, r, 0)
	begin(b, "writer").Observe(second(100), "in", 0, -1)
	w.Observe(second(101), "in", 10, 500)
	w.Committed(second(102))
	pending(t, w, 20)
	w.Observe(second(103), "in", 500, 0)
	w.Committed(second(104))
	pending(t, w, 0)

	w.End(second(200)) // an upgrade while the topic is idle
	begin(b, "writer").Observe(second(201), "in", 0, -1)
	pending(t, w, 0)
	w.Observe(second(250), "in", 1, 0)
	pending(t, w, 250)
}

// A source that reads half of what arrives lags by half of the time, and remembers little for that.
func TestAGrowingBacklog(t *testing.T) {
	const day = 86400
	p := begin(NewBoard(), "slow")
	for now := 1; now <= day; now++ {
		p.Observe(second(now), "in", 1, int64(now))
		p.Committed(second(now))
	}
	since, marks := p.Pending()["in"].Unix(), len(p.sources["in"].backlog)
	if since > day/2+1 || since < day/2-day/precision || marks > 2*precision {
		t.Errorf("pending since %d with %d marks, want about %d", since, marks, day/2)
	}
}
