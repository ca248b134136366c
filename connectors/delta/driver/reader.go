package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A reader is the spi.Reader of one subtask. A goroutine reads ahead of it.
type reader struct {
	env    spi.Env
	cfg    *reading
	table  *deltalake.Table
	gen    spi.SourceRunner
	cols   []rowtype.Column
	offset uintptr   // of the columns in a row
	json   *objector // nil: rows have columns
	clock  clock.Clock
	spare  sync.Pool // of empty batches, whose rows were handed out

	openedAt   int64             // the newest version when the reader was opened
	openedWith *deltalake.Schema // of that version

	wanted []column.Field // that a flow or an SQL job reads; nil if they are not checked

	sharedRows int64
	shared     sharedSnapshot // fixed once the reader is open
	tracker    tracker

	// Of the goroutine that follows.
	schema  *deltalake.Schema // that load is for
	load    []loader          // of each column
	vector  []int             // of each in a batch
	dealt   *deltalake.Schema // of the rows that any subtask may process
	checked *deltalake.Schema // that known is of
	arena   spi.Arena
	recent  [2]*deltalake.Snapshot // of a static table
	// newRows has the rows to read of the files that the current commits add in place of others.
	newRows map[*deltalake.AddFile]rowSet

	// Of the turn.
	agreed string // where the start that was agreed on stands, to be deleted
	notes  noteKeeper
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// mu guards the rest.
	mu      sync.Mutex
	changed *sync.Cond // room was made, or the reader closes
	queue   []piece
	held    int           // rows of queue
	shares  map[int]place // of the files at the start that are read here; empty when they were read
	log     *place        // of the commits after them; nil: another subtask reads these
	unsure  bool          // nobody has looked yet whether there is something to read
	newest  bool          // the last look found no commit
	coming  int           // commits whose rows were not all handed out
	between bool          // the last Poll came to the end of a commit
	left    int64         // rows of a snapshot, or of a static table's refresh, that are not queued
	goal    int64         // the version after the newest one at the first PastBacklog; 0 before
	known   readColumns   // of the newest version that was checked
	backlog backlog
	watch   logWatch
	gate    gate
	last    place // of the last row handed out; rows count from 1
	step    step  // what was handed out since the last checkpoint
	ended   bool
	failure error
}

// A piece is some rows of a data file, or the way to the next place without any.
type piece struct {
	rows  spi.Batch
	from  int     // handed out
	share int     // whose file it is; -1: of the log
	at    place   // of the first row
	next  place   // behind the piece
	of    *weight // the file or version that rows are of
	end   bool    // of a commit that had rows, or of all shares
	over  bool    // nothing follows
	task  bool    // its only row is a fileTask

	upstream upstream // as of its commit
}

// Splits names two: the rows, and what stands in for those of a commit that were not
// handed out yet.
func (r *reader) Splits() (ids []string, version int) {
	me := fmt.Sprintf("%s %d/%d", r.cfg.path, r.env.Index, r.env.Parallelism)
	return []string{me, me + ", rest of a commit"}, 1
}

// Supply implements spi.Supplier. Time moves when a commit was read whole, for its files
// hold rows of the same time side by side.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.cfg.static && !r.ended && r.has(): // its rows say how far time has come
		if r.unsure || len(r.queue) > 0 {
			return append(to, spi.Waiting, spi.Over)
		}
		return append(to, spi.Dry, spi.Over)
	case !r.ended && r.coming > 0 && r.awaitsRound(): // it stands between two commits, but must not become idle
		return append(to, spi.Waiting, spi.Over)
	case !r.ended && r.has() && !r.between && (r.unsure || r.coming > 0):
		return append(to, spi.Waiting, spi.Waiting)
	case !r.ended && r.log != nil: // who reads the log holds time between commits
		return append(to, spi.Dry, spi.Over)
	}
	return append(to, spi.Over, spi.Over)
}

// Poll hands out rows. It stops at the end of a commit, so that time can move.
func (r *reader) Poll(b spi.Batch, most int, _ *[]spi.Rejected) (split, n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.steer()
	if r.log != nil {
		defer r.afterPoll(r.log.Version)
	}
	r.between = false
	for len(r.queue) > 0 {
		p := &r.queue[0]
		if r.holds(p) || p.rows != nil && !r.step.takes(p.of, r.cfg.most) {
			return 0, 0, nil
		}
		if err := r.takeUpstream(p); err != nil {
			return 0, 0, err
		}
		if p.rows != nil {
			n = min(most, p.rows.Len()-p.from)
			b.Append(p.rows, p.from, p.from+n)
			p.from, r.held = p.from+n, r.held-n
			r.watch.rows = true
			r.last, p.at.Row = p.at, p.at.Row+int64(n)
			r.last.Row += int64(n)
			if p.task {
				r.last.Row = 0
			}
			if p.from < p.rows.Len() {
				r.move(p.share, p.at)
				return 0, n, nil
			}
			p.rows.Reset()
			r.spare.Put(p.rows)
		}
		end := p.end
		r.move(p.share, p.next)
		r.ended = p.over
		if end && p.share >= 0 {
			clear(r.shares)
		}
		r.reportProgress()
		r.queue[0] = piece{}
		r.queue = r.queue[1:]
		r.changed.Broadcast()
		if n > 0 {
			return 0, n, nil
		}
		if end {
			r.coming--
			r.between = true
			r.env.Wake() // there may be more
			return 0, 0, nil
		}
	}
	if r.failure != nil {
		return 0, 0, r.failure
	}
	return 0, 0, nil
}

// Place implements spi.Placer.
func (r *reader) Place(int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sharesCommits() && r.last.Row == 0 { // a task, whose rows another operator numbers
		return fmt.Sprintf("table %q version %d", r.cfg.path, r.last.Version)
	}
	if r.last.Feed {
		return fmt.Sprintf("table %q version %d change %d", r.cfg.path, r.last.Version, r.last.Row)
	}
	return fmt.Sprintf("table %q version %d data file %d row %d", r.cfg.path, r.last.Version, r.last.File, r.last.Row)
}

// move notes where reading goes on in a share or the log.
func (r *reader) move(share int, to place) {
	if share >= 0 {
		r.shares[share] = to
	} else if r.log != nil {
		*r.log = to
	}
}

// Ended reports whether the last version to read was read.
func (r *reader) Ended() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ended || r.cfg.once && !r.has()
}

// Snapshot returns the places of the shares that are left, and that in the log. A new step begins.
func (r *reader) Snapshot() (out []dataflow.SplitState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.step.full {
		r.env.Wake()
	}
	r.step = step{}
	seen := r.table.Latest().Fingerprint()
	add := func(split string, p position) {
		p.Seen = &seen
		if p.OldestFirst {
			p.Shared = "oldest first" // An older release refuses this position, where it would skip other files.
		}
		b, _ := json.Marshal(p) // numbers and a string cannot fail
		out = append(out, dataflow.SplitState{Split: split, Position: b})
	}
	for k := range shares {
		if p, ok := r.shares[k]; ok {
			add(strconv.Itoa(k), position{place: p})
		}
	}
	if r.log != nil {
		add(commits, r.logPosition())
	}
	return out
}

// Close stops reading.
func (r *reader) Close() error {
	r.cancel()
	r.mu.Lock()
	r.changed.Broadcast()
	r.mu.Unlock()
	r.wg.Wait()
	r.notes.close()
	if r.watch.Follower != nil {
		r.watch.Close()
	}
	return nil
}
