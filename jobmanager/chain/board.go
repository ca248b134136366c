package chain

import (
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// A Board knows the tables that the running jobs of a cluster read and write.
type Board struct {
	tables    map[string]*table
	pipelines map[dataflow.Pipeline]*Pipeline
}

// NewBoard returns an empty Board.
func NewBoard() *Board {
	return &Board{tables: map[string]*table{}, pipelines: map[dataflow.Pipeline]*Pipeline{}}
}

type table struct {
	announced control.Announcement
	writers   map[*part]int64 // the version that each knows
	outside   int64           // the newest version that the job manager itself has committed
	readers   []*reader
	reports   reports
}

// A part is the subtasks of an attempt on one node.
type part struct {
	pipeline *Pipeline
	to       control.To
	readers  map[int]*reader
	writes   map[string]bool
}

type reader struct {
	control.TableRead
	part    *part
	unread  queue // announced commits, by version
	gotRows bool  // since it last made a checkpoint due
}

// A Pipeline is the entry of a Board for the jobs of one name.
type Pipeline struct {
	Job dataflow.JobID // that has run last

	board    *Board
	interval time.Duration
	parts    map[string]*part // by node

	sources map[dataflow.OperatorID]*source
	inputs  map[dataflow.OperatorID][]dataflow.OperatorID // of each operator
	covered time.Time                                     // all that was read before is committed
}

// Pipeline returns the entry for a name.
func (b *Board) Pipeline(name dataflow.Pipeline) *Pipeline {
	if b.pipelines[name] == nil {
		b.pipelines[name] = &Pipeline{board: b, parts: map[string]*part{}}
	}
	return b.pipelines[name]
}

// Keep forgets the pipelines that have no running attempt and are not among some.
func (b *Board) Keep(names map[dataflow.Pipeline]bool) {
	maps.DeleteFunc(b.pipelines, func(name dataflow.Pipeline, p *Pipeline) bool { return !names[name] && p.inputs == nil })
}

// Begin says that an attempt runs, with a checkpoint interval that is not 0.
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
			p.sources[op.Name].down = s.down
		}
	}
}

// End says that the attempt is over. It returns the notices that its tables have lost their writer.
func (p *Pipeline) End(now time.Time) []control.Notice {
	for _, s := range p.sources {
		*s = source{down: earlier(s.pendingSince(), now)}
	}
	p.inputs = nil
	return p.RunsOn(func(string) bool { return false })
}

// RunsOn forgets the nodes that no longer run a part of the attempt, and returns the notices that follow from that.
func (p *Pipeline) RunsOn(runs func(node string) bool) []control.Notice {
	var out outbox
	for _, node := range slices.Sorted(maps.Keys(p.parts)) {
		if runs(node) {
			continue
		}
		at := p.parts[node]
		delete(p.parts, node)
		at.keepReaders(nil)
		for _, key := range slices.Sorted(maps.Keys(at.writes)) {
			delete(p.board.tables[key].writers, at)
			p.board.tables[key].dropReports(at, &out)
			p.board.announce(key, &out)
			p.board.release(key)
		}
	}
	return out
}

// Update takes what a node says of its tables between Begin and End: all of them in a report, or else those that have
// changed. due says that the job has read new rows, and should checkpoint now.
func (p *Pipeline) Update(
	now time.Time, from control.To, said control.Tables, all bool,
) (notices []control.Notice, due bool) {
	at := p.parts[from.Node]
	if at == nil {
		at = &part{pipeline: p, to: from, readers: map[int]*reader{}, writes: map[string]bool{}}
		p.parts[from.Node] = at
	}
	var out outbox
	if all {
		at.keepReaders(said.Reads)
	}
	for _, w := range said.Writes {
		at.wrote(now, w, &out)
	}
	for _, read := range said.Reads {
		at.read(now, read)
		p.board.tables[read.Table].repeatReports(at.readers[read.ID], &out)
		a := p.board.tables[read.Table].announced
		if all && (read.Heard != a || !said.Noticed) {
			out.to(at).Tables[read.Table] = a
		}
	}
	if !said.Noticed {
		out.to(at)
	}
	return out, p.takeDue(now)
}

// patience is how long a checkpoint waits for a commit that another reader of the job is still reading. One that takes
// longer has a backlog or polls on its own, and must not delay the other inputs.
const patience = 2 * time.Second

// takeDue reports, once, that a reader has new rows and all announced commits, and that no other is about to.
func (p *Pipeline) takeDue(now time.Time) bool {
	var done []*reader
	for _, s := range p.sources {
		for _, r := range s.readers {
			if r.Governed() { // rounds make its checkpoints due
				r.gotRows = false
				continue
			}
			if len(r.unread) > 0 && now.Sub(r.unread[0].added) < patience {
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

func (at *part) wrote(now time.Time, w control.TableWrite, out *outbox) {
	b := at.pipeline.board
	t := b.table(w.Table)
	at.writes[w.Table], t.writers[at] = true, max(t.writers[at], w.Version)
	if w.Version > t.announced.Version && len(t.readers) > 0 {
		origin := earlier(at.pipeline.pendingFor(w.Sink), now)
		for _, r := range t.readers {
			if r.Source != "" && r.Version < w.Version {
				r.unread.push(now, origin, w.Version)
			}
		}
	}
	t.setReport(at, w.Progress, out)
	b.announce(w.Table, out)
}

func (at *part) read(now time.Time, read control.TableRead) {
	p := at.pipeline
	r, s := at.readers[read.ID], p.sources[read.Source]
	if r == nil || r.Table != read.Table || r.Source != read.Source { // a new process of the node numbers them anew
		at.dropReader(read.ID)
		r = &reader{part: at, TableRead: control.TableRead{Changed: -1}}
		t := p.board.table(read.Table)
		at.readers[read.ID], t.readers = r, append(t.readers, r)
		if s != nil {
			s.readers = append(s.readers, r)
		}
	}
	origin := r.unread.pop(read.Version)
	switch {
	case s == nil || read.Changed <= r.Changed:
	case read.Governed(): // its rows are in the checkpoint that is being taken
		s.uncommitted.push(now, earlier(origin, now), 0)
	default:
		r.gotRows = true
		s.readVersion(now, origin)
	}
	r.TableRead = read
}

func (at *part) keepReaders(reads []control.TableRead) {
	kept := map[int]bool{}
	for _, r := range reads {
		kept[r.ID] = true
	}
	for id := range at.readers {
		if !kept[id] {
			at.dropReader(id)
		}
	}
}

func (at *part) dropReader(id int) {
	r, b := at.readers[id], at.pipeline.board
	if r == nil {
		return
	}
	delete(at.readers, id)
	same := func(other *reader) bool { return other == r }
	s := at.pipeline.sources[r.Source]
	if s != nil {
		s.readers = slices.DeleteFunc(s.readers, same)
	}
	t := b.tables[r.Table]
	t.readers = slices.DeleteFunc(t.readers, same)
	b.release(r.Table)
}

func (b *Board) table(key string) *table {
	if b.tables[key] == nil {
		b.tables[key] = &table{writers: map[*part]int64{}}
	}
	return b.tables[key]
}

// release forgets a table that nobody uses.
func (b *Board) release(key string) {
	t := b.tables[key]
	if len(t.readers)+len(t.writers) == 0 {
		delete(b.tables, key)
	}
}

// Announce returns the notices of a commit that no job has made.
func (b *Board) Announce(key string, version int64) []control.Notice {
	var out outbox
	t := b.tables[key]
	if t != nil {
		t.outside = max(t.outside, version)
		b.announce(key, &out)
	}
	return out
}

// announce tells the readers of a table what its writers know, if that is new.
func (b *Board) announce(key string, out *outbox) {
	t := b.tables[key]
	a := control.Announcement{Version: t.outside}
	for _, version := range t.writers {
		a = control.Announcement{Version: max(a.Version, version), Written: true}
	}
	if a == t.announced {
		return
	}
	t.announced = a
	for _, r := range t.readers {
		out.to(r.part).Tables[key] = a
	}
}

// An outbox collects one notice for each part.
type outbox []control.Notice

func (o *outbox) to(at *part) control.Notice {
	i := slices.IndexFunc(*o, func(n control.Notice) bool { return n.To == at.to })
	if i >= 0 {
		return (*o)[i]
	}
	n := control.Notice{To: at.to, Interval: at.pipeline.interval, Tables: map[string]control.Announcement{}}
	*o = append(*o, n)
	return n
}
