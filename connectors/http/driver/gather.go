package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

const (
	gathered  = "ingress"              // the one split
	lookAgain = 250 * time.Millisecond // for new objects in the lake
	triesMost = 5 * time.Second        // between tries of a lake that fails, or that has nothing new
)

// A gatherer is the spi.Reader of what all nodes with the label ingress took, which they put into
// the lake (docs/internals/format/inbox.md).
type gatherer struct {
	taken.Feed
	clock clock.Clock
	store deltalake.Store
	place string // of the logs, "": another subtask reads them

	at map[string]int64 // the turn's: number of the next record of each log, to hand out

	mu    sync.Mutex       // guards the rest
	known map[string]int64 // number behind the last record that was seen of each log
	done  map[string]int64 // a checkpoint has the records before
}

// gatheredAt is the position of the split.
type gatheredAt struct {
	Next map[string]int64 `json:"next"`
}

// openLake opens the store below whose _inbox records pass.
func openLake(ctx context.Context, stores objstore.Openers, root string) (deltalake.Store, error) {
	if root == "" {
		return nil, fmt.Errorf("%s: nodes put what they take into the lake, and lake.root is not set", listenWho)
	}
	return tablestore.Open(ctx, stores, root)
}

func logsOf(pipeline, source string) string {
	return path.Join("_inbox", "logs", url.PathEscape(pipeline), url.PathEscape(source)) + "/"
}

func openGatherer(ctx context.Context, stores objstore.Openers, env spi.Env, restored []dataflow.SplitState,
	o option.Set, c clock.Clock,
) (spi.Reader, error) {
	r := &gatherer{clock: c, at: map[string]int64{}, known: map[string]int64{}, done: map[string]int64{}}
	if err := r.Begin(env, taken.Form{Package: "http", URL: o.Text("path")}); err != nil || env.Index > 0 {
		return r, err
	}
	for _, st := range restored {
		var p gatheredAt
		if st.Split != gathered { // the job read a log of one node before
			var one struct {
				Next int64 `json:"next"`
			}
			if err := json.Unmarshal(st.Position, &one); err != nil {
				return nil, err
			}
			p.Next = map[string]int64{st.Split: one.Next}
		} else if err := json.Unmarshal(st.Position, &p); err != nil {
			return nil, err
		}
		maps.Copy(r.at, p.Next)
	}
	maps.Copy(r.known, r.at)
	var err error
	if r.store, err = openLake(ctx, stores, env.Settings["lake.root"]); err != nil {
		return nil, err
	}
	r.place = logsOf(string(env.Pipeline), string(env.Operator))
	r.Go(r.run)
	return r, nil
}

// run reads new objects ahead of Poll.
func (r *gatherer) run() {
	backoff := retry.Policy{First: lookAgain, Max: triesMost}
	found := r.clock.Monotonic()
	for try := 1; r.Ctx.Err() == nil; {
		some, err := r.look()
		r.Env.Requests.Report("the lake", err)
		switch {
		case errors.Is(err, spi.ErrStop):
			r.Fail(err)
			return
		case err != nil && r.Ctx.Err() == nil:
			try++
			r.Env.Log.Warn("http source: the lake is asked again for what was posted",
				"error", err, "pause", backoff.Pause(try))
		default:
			try = 1
		}
		if some {
			found = r.clock.Monotonic()
			continue
		}
		// Each listing costs money, so the pause grows with the time since the last record.
		idle := min((r.clock.Monotonic()-found)/60, triesMost)
		_ = clock.Sleep(r.Ctx, r.clock, max(backoff.Pause(try), idle)) // the loop sees its end
	}
}

// look queues the records of new objects, and deletes objects that a checkpoint has.
func (r *gatherer) look() (some bool, err error) {
	for o, err := range r.store.List(r.Ctx, r.place, "") {
		if err != nil {
			return some, err
		}
		log, first, next, ok := objectOf(strings.TrimPrefix(o.Path, r.place))
		if !ok {
			continue
		}
		r.mu.Lock()
		from, seen := r.known[log]
		done := r.done[log]
		r.mu.Unlock()
		switch {
		case next <= done:
			if err := r.store.Delete(r.Ctx, o.Path); err != nil {
				return some, err
			}
			continue
		case seen && next <= from:
			continue
		case seen && first > from:
			r.Note("the records %d to %d that %s took are not in the lake: a later checkpoint had read them, or objects below %s are missing", from, first-1, log, r.place)
		}
		b, err := r.store.Get(r.Ctx, o.Path)
		if err != nil {
			return some, err
		}
		all, err := inbox.Unpack(b, first)
		if err != nil || len(all) != int(next-first) {
			return some, fmt.Errorf("%s: %s is damaged, restore it from a copy: %w", listenWho, o.Path, errors.Join(err, spi.ErrStop))
		}
		for _, e := range all {
			if seen && e.Number < from {
				continue // it is in two objects: the node was killed between
			}
			if !r.Offer(taken.Record{Entry: e, Log: log}) {
				return some, nil
			}
			some = true
		}
		r.mu.Lock()
		r.known[log] = next
		r.mu.Unlock()
	}
	return some, nil
}

// Splits returns one for all logs.
func (r *gatherer) Splits() (ids []string, version int) {
	if r.place == "" {
		return nil, 1
	}
	return []string{gathered}, 1
}

// Poll decodes records.
func (r *gatherer) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	n, err = r.Feed.Poll(b, most, bad, func(p taken.Record, _ bool) { r.at[p.Log] = p.Number + 1 })
	return 0, n, err
}

// Supply implements spi.Supplier.
func (r *gatherer) Supply(to []spi.Supply) []spi.Supply {
	if r.place == "" {
		return to
	}
	if r.Lag() > 0 {
		return append(to, spi.Waiting)
	}
	return append(to, spi.Dry)
}

// Ended reports whether another subtask reads.
func (r *gatherer) Ended() bool { return r.place == "" }

// Snapshot returns the place in each log.
func (r *gatherer) Snapshot() []dataflow.SplitState {
	if r.place == "" {
		return nil
	}
	text, err := json.Marshal(gatheredAt{r.at})
	if err != nil {
		panic(err) // numbers by name
	}
	return []dataflow.SplitState{{Split: gathered, Position: text}}
}

// Completed lets objects go that a checkpoint has.
func (r *gatherer) Completed(_ dataflow.Epoch, at []dataflow.SplitState) {
	for _, st := range at {
		var p gatheredAt
		if st.Split == gathered && json.Unmarshal(st.Position, &p) == nil {
			r.mu.Lock()
			maps.Copy(r.done, p.Next)
			r.mu.Unlock()
		}
	}
}

// NeedsCheckpoint implements spi.Idler. The goroutine retries failed deletions by itself.
func (*gatherer) NeedsCheckpoint() bool { return false }

// Lag returns the records that were seen and not handed out.
func (r *gatherer) Lag() int64 { return r.Queued() }

// Close ends the reader.
func (r *gatherer) Close() error {
	r.End()
	return nil
}

// objectName is that of records [first, next) of a log.
func objectName(log string, first, next int64) string {
	return fmt.Sprintf("%s/%020d-%020d.log", url.PathEscape(log), first, next)
}

func objectOf(name string) (log string, first, next int64, ok bool) {
	dir, file, _ := strings.Cut(name, "/")
	log, err := url.PathUnescape(dir)
	n, serr := fmt.Sscanf(file, "%020d-%020d.log", &first, &next)
	return log, first, next, cmp.Or(err, serr) == nil && n == 2
}
