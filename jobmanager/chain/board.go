package chain

import (
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file lets the commit of a Delta table drive the jobs that read it, so that a chain of jobs need not wait for
// polls and checkpoint intervals. The Board is the leader's in-memory registry of who writes and who reads each table:
//
//	a writer reports version 7  ->  the nodes of all readers get a notice of version 7
//	a reader reports that it has read up to version 7, with new rows  ->  its job's checkpoint is due
//
// Notices are only hints, and correctness never depends on them. Each periodic report of a node repeats what it has
// written, read and been notified of. So a lost notice is sent again, and a new leader rebuilds the Board from reports.

// A Board knows the tables that the running jobs of a cluster read and write.
type Board struct {
	tables    map[string]*table
	pipelines map[dataflow.Pipeline]*Pipeline
}

// NewBoard returns an empty Board.
func NewBoard() *Board {
	return &Board{tables: map[string]*table{}, pipelines: map[dataflow.Pipeline]*Pipeline{}}
}

// A table is one Delta table that running jobs use. It exists while it has a reader or a writer.
type table struct {
	announced      control.Announcement // what the readers were last notified of
	writers        map[*placement]int64 // the newest version that each knows
	managerVersion int64                // the newest version that the job manager itself has committed
	readers        []*reader
	reports        reports
}

// A placement is the subtasks of an attempt on one node.
type placement struct {
	pipeline *Pipeline
	to       control.To
	readers  map[int]*reader
	writes   map[string]bool
}

// A reader follows the log of one table. Its TableRead is its last report.
type reader struct {
	control.TableRead
	placement *placement
	unread    originQueue // the announced commits that it has not read, by version
	gotRows   bool        // since it last made a checkpoint due
}

// A Pipeline is the Board's entry for the jobs of one name.
type Pipeline struct {
	Job dataflow.JobID // the one that has run last

	board      *Board
	interval   time.Duration
	placements map[string]*placement         // by node
	written    map[dataflow.OperatorID]int64 // the version of its table that each sink has reported last

	sources       map[dataflow.OperatorID]*source
	inputs        map[dataflow.OperatorID][]dataflow.OperatorID // by operator; nil while no attempt runs
	committedUpTo time.Time                                     // all that was read before this time is committed
}

// Pipeline returns the entry for a name.
func (b *Board) Pipeline(name dataflow.Pipeline) *Pipeline {
	if b.pipelines[name] == nil {
		b.pipelines[name] = &Pipeline{
			board: b, placements: map[string]*placement{}, written: map[dataflow.OperatorID]int64{},
		}
	}
	return b.pipelines[name]
}

// Written returns the version of its table that a sink has reported last, or -1.
func (p *Pipeline) Written(sink dataflow.OperatorID) int64 {
	if version, ok := p.written[sink]; ok {
		return version
	}
	return -1
}

// Keep forgets the pipelines that are not in names and have no running attempt.
func (b *Board) Keep(names map[dataflow.Pipeline]bool) {
	maps.DeleteFunc(b.pipelines, func(name dataflow.Pipeline, p *Pipeline) bool { return !names[name] && p.inputs == nil })
}

// Begin registers a running attempt. Its checkpoint interval must not be 0.
func (p *Pipeline) Begin(job dataflow.JobID, g *dataflow.Graph, interval time.Duration) {
	p.Job, p.interval, p.inputs = job, interval, map[dataflow.OperatorID][]dataflow.OperatorID{}
	for _, e := range g.Edges {
		p.inputs[e.To] = append(p.inputs[e.To], e.From)
	}
	before := p.sources
	p.sources = map[dataflow.OperatorID]*source{}
	for _, op := range g.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		p.sources[op.Name] = new(source)
		s := before[op.Name]
		if s != nil {
			p.sources[op.Name].downSince = s.downSince
		}
	}
}

// End unregisters the attempt. It returns the notices for the readers of the tables that have lost their writer.
func (p *Pipeline) End(now time.Time) []control.Notice {
	for _, s := range p.sources {
		// The next attempt reads the uncommitted input again, so that input keeps its age.
		*s = source{downSince: earlier(s.pendingSince(), now)}
	}
	p.inputs = nil
	return p.RunsOn(func(string) bool { return false })
}

// RunsOn forgets the nodes that no longer run subtasks of the attempt, and returns the resulting notices.
func (p *Pipeline) RunsOn(runs func(node string) bool) []control.Notice {
	var out noticeBatch
	for _, node := range slices.Sorted(maps.Keys(p.placements)) {
		if runs(node) {
			continue
		}
		pl := p.placements[node]
		delete(p.placements, node)
		pl.keepReaders(nil)
		for _, key := range slices.Sorted(maps.Keys(pl.writes)) {
			delete(p.board.tables[key].writers, pl)
			p.board.tables[key].dropReports(pl, &out)
			p.board.announce(key, &out)
			p.board.dropIfUnused(key)
		}
	}
	return out
}

// Update takes a node's report on its tables, between Begin and End. If all is set, it lists all the node's tables, and
// otherwise only those that have changed. due says that the job has read new rows, and should checkpoint now.
func (p *Pipeline) Update(
	now time.Time, from control.To, tables control.Tables, all bool,
) (notices []control.Notice, due bool) {
	pl := p.placements[from.Node]
	if pl == nil {
		pl = &placement{pipeline: p, to: from, readers: map[int]*reader{}, writes: map[string]bool{}}
		p.placements[from.Node] = pl
	}
	var out noticeBatch
	if all {
		pl.keepReaders(tables.Reads)
	}
	for _, w := range tables.Writes {
		pl.handleWrite(now, w, &out)
	}
	for _, read := range tables.Reads {
		pl.handleRead(now, read)
		p.board.tables[read.Table].repeatReports(pl.readers[read.ID], &out)
		a := p.board.tables[read.Table].announced
		// The reader has missed a notice, or its node has never had one.
		if all && (read.Heard != a || !tables.Noticed) {
			out.noticeFor(pl).Tables[read.Table] = a
		}
	}
	if !tables.Noticed {
		// The node gets a first notice even if it reads no table, because that also has the checkpoint interval.
		out.noticeFor(pl)
	}
	return out, p.takeDue(now)
}

// maxReaderWait is how long a checkpoint waits for a commit that another reader of the job is still reading. A reader
// that takes longer has a backlog or polls on its own, and must not delay the other inputs.
const maxReaderWait = 2 * time.Second

// takeDue reports whether a checkpoint is due: some reader has new rows and has read all announced commits, and no
// reader is still reading a recent commit. It reports the same rows only once.
func (p *Pipeline) takeDue(now time.Time) bool {
	var done []*reader
	for _, s := range p.sources {
		for _, r := range s.readers {
			if r.Governed() { // package rounds decides when this reader needs a checkpoint
				r.gotRows = false
				continue
			}
			if len(r.unread) > 0 && now.Sub(r.unread[0].added) < maxReaderWait {
				return false
			}
			if r.gotRows && r.Version >= p.board.tables[r.Table].announced.Version {
				done = append(done, r)
			}
		}
	}
	for _, r := range done {
		r.gotRows = false
	}
	return done != nil
}

// handleWrite takes a sink's newest version. A new commit is queued for each reader, with the time at which its oldest
// input entered the chain (see lag.go).
func (pl *placement) handleWrite(now time.Time, w control.TableWrite, out *noticeBatch) {
	b := pl.pipeline.board
	t := b.table(w.Table)
	pl.pipeline.written[w.Sink] = w.Version
	pl.writes[w.Table], t.writers[pl] = true, max(t.writers[pl], w.Version)
	if w.Version > t.announced.Version && len(t.readers) > 0 {
		origin := earlier(pl.pipeline.pendingFor(w.Sink), now)
		for _, r := range t.readers {
			if r.Source != "" && r.Version < w.Version {
				r.unread.push(now, origin, w.Version)
			}
		}
	}
	t.setReport(pl, w.Progress, out)
	b.announce(w.Table, out)
}

// handleRead takes the progress of a reader, and registers the reader if it is new.
func (pl *placement) handleRead(now time.Time, read control.TableRead) {
	p := pl.pipeline
	r, s := pl.readers[read.ID], p.sources[read.Source]
	if r == nil || r.Table != read.Table || r.Source != read.Source { // a restarted process reuses the ids
		pl.dropReader(read.ID)
		r = &reader{placement: pl, TableRead: control.TableRead{Changed: -1}}
		t := p.board.table(read.Table)
		pl.readers[read.ID], t.readers = r, append(t.readers, r)
		if s != nil {
			s.readers = append(s.readers, r)
		}
	}
	origin := r.unread.pop(read.Version)
	switch {
	case s == nil || read.Changed <= r.Changed: // no new rows for a source
	case read.Governed(): // its rows are in the checkpoint that is being taken
		s.uncommitted.push(now, earlier(origin, now), 0)
	default:
		r.gotRows = true
		s.readVersion(now, origin)
	}
	r.TableRead = read
}

func (pl *placement) keepReaders(reads []control.TableRead) {
	kept := map[int]bool{}
	for _, r := range reads {
		kept[r.ID] = true
	}
	for id := range pl.readers {
		if !kept[id] {
			pl.dropReader(id)
		}
	}
}

func (pl *placement) dropReader(id int) {
	r, b := pl.readers[id], pl.pipeline.board
	if r == nil {
		return
	}
	delete(pl.readers, id)
	same := func(other *reader) bool { return other == r }
	s := pl.pipeline.sources[r.Source]
	if s != nil {
		s.readers = slices.DeleteFunc(s.readers, same)
	}
	t := b.tables[r.Table]
	t.readers = slices.DeleteFunc(t.readers, same)
	b.dropIfUnused(r.Table)
}

func (b *Board) table(key string) *table {
	if b.tables[key] == nil {
		b.tables[key] = &table{writers: map[*placement]int64{}}
	}
	return b.tables[key]
}

// dropIfUnused forgets a table that nobody uses.
func (b *Board) dropIfUnused(key string) {
	t := b.tables[key]
	if len(t.readers)+len(t.writers) == 0 {
		delete(b.tables, key)
	}
}

// Announce returns the notices for a commit that no job has made.
func (b *Board) Announce(key string, version int64) []control.Notice {
	var out noticeBatch
	t := b.tables[key]
	if t != nil {
		t.managerVersion = max(t.managerVersion, version)
		b.announce(key, &out)
	}
	return out
}

// announce notifies the readers of a table of its newest version and of whether a job writes it, if either has changed.
func (b *Board) announce(key string, out *noticeBatch) {
	t := b.tables[key]
	a := control.Announcement{Version: t.managerVersion}
	for _, version := range t.writers {
		a = control.Announcement{Version: max(a.Version, version), Written: true}
	}
	if a == t.announced {
		return
	}
	t.announced = a
	for _, r := range t.readers {
		out.noticeFor(r.placement).Tables[key] = a
	}
}

// A noticeBatch collects at most one notice for each placement.
type noticeBatch []control.Notice

// noticeFor returns the notice for a placement, and adds it if necessary. The returned copy shares the map Tables.
func (o *noticeBatch) noticeFor(pl *placement) control.Notice {
	i := slices.IndexFunc(*o, func(n control.Notice) bool { return n.To == pl.to })
	if i >= 0 {
		return (*o)[i]
	}
	n := control.Notice{To: pl.to, Interval: pl.pipeline.interval, Tables: map[string]control.Announcement{}}
	*o = append(*o, n)
	return n
}
