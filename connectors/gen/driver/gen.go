// Package driver implements the gen connector: rows that a function of the job
// makes, split so that any parallelism makes the same ones.
//
// Split k of n makes rows k, k+n, k+2n and so on of the sequence; its position is
// the number of rows it has made. A rate limit spreads rows by the subtask's clock
// and catches up after a pause, so that the mean holds.
//
// Concurrency: a reader belongs to its subtask's turn; its timer only wakes it.
// Durability: positions are in the checkpoint.
package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Source is the spi.SourceDriver of kind "gen". The zero value is ready to use.
type Source struct {
	Clock clock.Clock // wakes a rate-limited subtask; nil: the wall clock
}

const (
	who      = "gen source"
	family   = "gen"
	forever  = math.MaxInt64
	leastNap = time.Millisecond // rows of a fast rate come in runs of this length
)

// Check refuses unknown options and wrong types.
func (s Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := option.Read(who, options, c.Options, nil)
	return err
}

// Bound implements spi.Bounder.
func (s Source) Bound(c dataflow.Connector) (map[string]string, error) {
	if c.Options["count"] == "" {
		return nil, errors.New("gen source: it makes rows without end, so that a bounded run would never stop: give it a number of rows")
	}
	return nil, nil
}

// Rereadable implements spi.Rereadable.
func (Source) Rereadable(dataflow.Connector) bool { return true }

// Separable implements spi.Separable: each subtask has splits of its own.
func (Source) Separable(dataflow.Connector) bool { return true }

// Open makes the reader of the splits that the subtask owns.
func (s Source) Open(_ context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (spi.Reader, error) {
	o, err := option.Read(who, options, env.Connector.Options, nil)
	if err != nil {
		return nil, err
	}
	if gen == nil {
		return nil, errors.New("gen source: the job declares no function that makes rows")
	}
	r := &reader{env: env, gen: gen, total: int(o.Whole("splits")), began: env.Now(), clock: s.Clock}
	r.clock = cmp.Or(r.clock, clock.Wall())
	count := int64(forever)
	if o.Has("count") {
		count = o.Whole("count")
	}
	at := map[string]int64{}
	for _, st := range restored {
		n, err := strconv.ParseInt(string(st.Position), 10, 64)
		if err != nil || n < 0 {
			return nil, fmt.Errorf("gen source: restored state of split %q is damaged: %q", st.Split, st.Position)
		}
		if _, of, _ := strings.Cut(st.Split, "/"); of != strconv.Itoa(r.total) {
			return nil, fmt.Errorf("gen source: the checkpoint has %s splits and the job %d: the sequence would not go on where it was: set splits to %s", of, r.total, of)
		}
		at[st.Split] = n
	}
	for k := range r.total {
		if !spi.OwnsSplit(family, k, env.Index, env.Parallelism) {
			continue
		}
		sp := split{id: fmt.Sprintf("%d/%d", k, r.total), k: k, end: forever}
		if count != forever {
			sp.end = (count - int64(k) + int64(r.total) - 1) / int64(r.total)
			sp.end = max(sp.end, 0)
		}
		sp.next = min(at[sp.id], sp.end)
		sp.first = sp.next
		r.splits = append(r.splits, sp)
		r.ids = append(r.ids, sp.id)
	}
	r.perSplit = o.Fraction("rate") / float64(r.total) / 1e6
	r.constants = env.Connector.Kind == family && r.total == 1 && env.Elem == reflect.TypeFor[record.Row]()
	return r, nil
}

type split struct {
	id    string
	k     int
	first int64 // where this reader began
	next  int64 // rows made
	end   int64
}

// A reader is the spi.Reader of one subtask.
type reader struct {
	env      spi.Env
	gen      spi.SourceRunner
	clock    clock.Clock
	total    int // splits of the operator
	splits   []split
	ids      []string
	turn     int     // the split to ask first
	held     []bool  // splits to leave unread; nil: none
	perSplit float64 // rows per microsecond; 0: no limit
	began    int64   // processing time at Open
	timer    clock.Timer

	constants bool // the rows are those of a query's VALUES; Go jobs have rows of their own types
}

// Within implements spi.Transactor. A view without its constant rows would be wrong, so no checkpoint precedes them.
func (r *reader) Within() bool { return r.constants && !r.Ended() }

// Splits returns the splits owned; they never change.
func (r *reader) Splits() (ids []string, version int) { return r.ids, 1 }

// due returns how many rows split s may make now.
func (r *reader) due(s *split, now int64) int64 {
	left := s.end - s.next
	if r.perSplit <= 0 {
		return left
	}
	allowed := float64(s.first) + float64(now-r.began)*r.perSplit
	return min(left, max(0, int64(min(allowed, math.MaxInt64/2))-s.next))
}

// Poll makes rows of the next split that has some due.
func (r *reader) Poll(b spi.Batch, max int, _ *[]spi.Rejected) (int, int, error) {
	now := int64(0)
	if r.perSplit > 0 {
		now = r.env.Now()
	}
	for i := range r.splits {
		at := (r.turn + i) % len(r.splits)
		if r.held != nil && r.held[at] {
			continue
		}
		s := &r.splits[at]
		n := int(min(r.due(s, now), int64(max)))
		if n == 0 {
			continue
		}
		if err := r.gen.Generate(b, s.k, r.total, s.next, n); err != nil {
			return at, 0, fmt.Errorf("gen source: split %s at row %d: %w", s.id, s.next, err)
		}
		s.next += int64(n)
		r.turn = (at + 1) % len(r.splits)
		return at, n, nil
	}
	if r.perSplit > 0 && !r.Ended() {
		r.nap()
	}
	return 0, 0, nil
}

// Supply tells rows that are due from those that are to come at the rate.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	now := int64(0)
	if r.perSplit > 0 {
		now = r.env.Now()
	}
	for i := range r.splits {
		s := &r.splits[i]
		what := spi.Waiting
		if s.next == s.end {
			what = spi.Over
		} else if r.due(s, now) == 0 {
			what = spi.Dry
		}
		to = append(to, what)
	}
	return to
}

// Hold implements spi.Holder.
func (r *reader) Hold(splits []bool) { r.held = splits }

// nap wakes the subtask when the next row of a split is due.
func (r *reader) nap() {
	d := time.Duration(1e3 / r.perSplit / float64(len(r.splits)))
	d = max(leastNap, min(d, time.Second))
	if r.timer == nil {
		r.timer = r.clock.AfterFunc(d, r.env.Wake)
		return
	}
	r.timer.Reset(d)
}

// Ended reports whether every split made all its rows.
func (r *reader) Ended() bool {
	return !slices.ContainsFunc(r.splits, func(s split) bool { return s.next < s.end })
}

// Snapshot returns how many rows every split has made.
func (r *reader) Snapshot() []dataflow.SplitState {
	out := make([]dataflow.SplitState, len(r.splits))
	for i := range r.splits {
		out[i] = dataflow.SplitState{Split: r.splits[i].id, Position: strconv.AppendInt(nil, r.splits[i].next, 10)}
	}
	return out
}

// Completed does nothing: nobody outside follows the positions.
func (r *reader) Completed(dataflow.Epoch, []dataflow.SplitState) {}

// NeedsCheckpoint implements spi.Idler.
func (*reader) NeedsCheckpoint() bool { return false }

// Lag returns the rows that are due and not made, -1 where nothing says when rows are
// due: without a rate, or without splits yet.
func (r *reader) Lag() int64 {
	if r.perSplit <= 0 || len(r.splits) == 0 {
		return -1
	}
	lag := int64(0)
	now := r.env.Now()
	for i := range r.splits {
		lag += r.due(&r.splits[i], now)
	}
	return lag
}

// Close stops the timer.
func (r *reader) Close() error {
	if r.timer != nil {
		r.timer.Stop()
	}
	return nil
}
