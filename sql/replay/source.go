package replay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A Source is a scan of a topic, of files or of a database.
type Source struct {
	Scan       *plan.Node
	Connectors *spec.Registry
	Settings   map[string]string
	// Reveal resolves the references to secrets in options.
	Reveal func(map[string]string) (map[string]string, error)

	// Key is the primary key of a scan with changes. Without it, no row is Superseded.
	Key []string

	// Until has the positions of a job, before which reading ends. If it is nil, all that is there now is read.
	Until []dataflow.SplitState
	// From, if set, has the positions at which reading begins. The driver fails if the records there are gone.
	From []dataflow.SplitState
	// Snapshot must be set for a scan that Captures, whose table is then read as it is now. It gets a function that
	// reports whether the position of a job is past all changes that the rows have.
	Snapshot func(passed func([]dataflow.SplitState) bool)
	// AllowGaps accepts that records before those positions are gone.
	AllowGaps bool
	// WholeHistory refuses also the gaps that a reader does not notice, such as those of a compacted topic.
	WholeHistory bool
	// Overrides are the records that the job has skipped or corrected.
	Overrides []dataflow.Override
	// Erasures, if set, loads the ledger. Bad records of erased people are then left out, and their rows are marked.
	Erasures func(context.Context) (*erasure.Ledger, error)
	// Warn, if set, gets the notes of the connector, such as the files that it skips.
	Warn func(text string)
}

// A Row is a row of a source.
type Row struct {
	record.Row
	// Watermark is the highest that the job can have had when it got the row, unless the source was idle.
	Time, Watermark int64
	// Erased says that a job would no longer read the row. It may have advanced the watermark before its erasure.
	Erased bool
	// Superseded says that an earlier row, of another partition, is a newer change of the same key.
	Superseded bool
}

// newestChanges has the order of the newest change of each key.
type newestChanges struct {
	key    []int
	orders map[string]debezium.Order
}

// supersedes reports whether a row is older than one that it was given before.
func (n newestChanges) supersedes(r record.Row) bool {
	if r.From.Order == "" || len(n.key) == 0 {
		return false
	}
	key := string(rowkey.Append(nil, r.Batch.Columns, n.key, int(r.At)))
	order := n.orders[key]
	newest := order.Advance(debezium.Order(r.From.Order))
	n.orders[key] = order
	return !newest
}

// Readable reports whether a Source can read a connector. Reading the others has effects, or cannot be repeated.
func Readable(connector string) bool { return connector == "kafka" || connector == "files" }

// Read calls each for the rows, in the order of each split, and bad for the records that the job would reject.
func (s Source) Read(ctx context.Context, each func(Row) error, bad func(reason string) error) error {
	ends, err := endsOf(s.Until)
	if err != nil {
		return err
	}
	if s.Snapshot != nil {
		if err := checkSnapshot(s.Scan.Op.(plan.Scan)); err != nil {
			return err
		}
	}
	read := func(split string, offset int64) bool { return s.Until == nil || offset < ends[split] }
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		named := *s.Scan
		named.Name, named.Step = "source", "source"
		rows, rejected, err := exec.Read(g, &named, exec.Options{Connectors: s.Connectors}, read)
		if err != nil {
			return err
		}
		for i, out := range append([]exec.Rows{rows}, rejected...) {
			stream.Write(out, fmt.Sprint("output ", i), stream.Sink{Kind: "replay"})
		}
		return nil
	})
	if err != nil {
		return err
	}
	op := s.Scan.Op.(plan.Scan)
	clocks := watermarks{shared: len(op.Source.Options["watch"]) > 0, latest: map[string]int64{}}
	if op.Time != nil {
		clocks.lag = op.Time.Lag.Microseconds()
	}
	type place struct {
		split  string
		offset int64
	}
	newest := newestChanges{orders: map[string]debezium.Order{}}
	if op.Changes {
		if newest.key, err = s.Scan.Indexes(s.Key); err != nil {
			return err
		}
	}
	erased := map[place]bool{}
	mark := func(at erasure.Position) { erased[place{at.Split, at.Offset}] = true }
	ctx = erasure.NewContext(ctx, erasure.Reading{Load: s.Erasures, Mark: mark})
	c, err := newChain(job, func(sink dataflow.OperatorID, r record.Row, time int64) error {
		switch {
		case sink != "output 0":
			value := func(name string) int { return plan.DeadLetterSchema.Index(name) }
			split, offset := r.Value(value("split")).Str, r.Value(value("offset")).Int
			if read(split, offset) && !erased[place{split, offset}] {
				return bad(fmt.Sprintf("%s at %d: %s", split, offset, r.Value(value("reason")).Str))
			}
		case read(r.From.Split, r.From.Offset):
			return each(Row{
				Row: r, Time: time, Watermark: clocks.before(r.From.Split, time),
				Erased: erased[place{r.From.Split, r.From.Offset}], Superseded: newest.supersedes(r),
			})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.poll(ctx, c, ends)
}

// watermarks follows the watermark of each split. A job's is the lowest of them, and so never higher.
type watermarks struct {
	lag    int64
	shared bool // splits appear while the job runs, and then meet the watermark of the earlier ones
	latest map[string]int64
}

// before returns the watermark that comes before a row.
func (w *watermarks) before(split string, time int64) int64 {
	if w.shared {
		split = ""
	}
	latest, ok := w.latest[split]
	if !ok {
		w.latest[split] = time
		return math.MinInt64
	}
	w.latest[split] = max(latest, time)
	return latest - w.lag
}

// endsOf returns the first offset or line of each split that is not read.
func endsOf(positions []dataflow.SplitState) (map[string]int64, error) {
	ends := map[string]int64{}
	for _, st := range positions {
		var p struct {
			Next int64
			Line *int64 // of a file
		}
		if err := json.Unmarshal(st.Position, &p); err != nil || p.Line != nil && *p.Line == 0 && p.Next != 0 {
			return nil, fmt.Errorf("the position %s in %s names no offset or line", st.Position, st.Split)
		}
		if ends[st.Split] = p.Next; p.Line != nil {
			ends[st.Split] = *p.Line
		}
	}
	return ends, nil
}

// A historian is a driver that knows whether what was read is still there.
type historian interface {
	CheckHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState) error
	LostHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState, byKey bool) (string, error)
}

// Env returns what a source of a job is opened with outside the engine. The caller adds Pipeline, Settings and Wake.
func Env(job spi.Job, op dataflow.Operator, connectors *spec.Registry) (env spi.Env, err error) {
	env = spi.Env{
		Operator: op.Name, Parallelism: 1, Connector: *op.Connector, Elem: job.Elem(op.Name, 0), Schema: op.Schema, Hooks: job.Hooks(op.Name),
		Log: slog.New(slog.DiscardHandler), Now: func() int64 { return clock.Wall().Now().UnixMicro() }, Count: func(string, int64) {},
	}
	if op.Connector.Format != "" {
		env.Value, err = connectors.ValueCodec(op, env.Elem)
	}
	return env, err
}

// bounded returns the driver of the source, and what makes it open a reader that ends.
func (s Source) bounded(c *chain) (_ spi.SourceDriver, env spi.Env, err error) {
	op := *c.source
	connector := *op.Connector
	driver := s.Connectors.SourceDrivers()[connector.Kind]
	bounder, ok := driver.(spi.Bounder)
	if !ok || !Readable(connector.Kind) && s.Snapshot == nil {
		return nil, env, fmt.Errorf("the connector %s cannot be read in batch", connector.Kind)
	}
	// A view's definition lacks the credentials that were plain text, so those of the connection apply.
	connector.Options = maps.Clone(connector.Options)
	maps.DeleteFunc(connector.Options, func(_, value string) bool { return value == secret.Redacted })
	if connector.Options, err = s.Reveal(connector.Options); err != nil {
		return nil, env, err
	}
	bound, err := bounder.Bound(connector)
	if err != nil {
		return nil, env, err
	}
	connector.Options = maps.Clone(connector.Options)
	maps.Copy(connector.Options, bound)
	if s.From != nil { // which only a topic has; its job may skip what is gone
		connector.Options["auto.offset.reset"] = "none"
	}
	for _, effect := range []string{"after", "move_to", "suffix"} {
		delete(connector.Options, effect)
	}
	op.Connector = &connector
	env, err = Env(c.job, op, s.Connectors)
	env.Pipeline, env.Settings = "weir-sql", s.Settings
	env.Note, env.Skips = s.Warn, env.Skips.With(s.Overrides)
	return driver, env, err
}

func (s Source) poll(ctx context.Context, c *chain, ends map[string]int64) error {
	driver, env, err := s.bounded(c)
	if err != nil {
		return err
	}
	woken := make(chan struct{}, 1)
	env.Wake = func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
	if h, ok := driver.(historian); ok && s.Until != nil && s.From == nil && !s.AllowGaps {
		if err := s.checkHistory(ctx, h, env); err != nil {
			return err
		}
	}
	reader, err := driver.Open(ctx, env, s.From, c.stamper)
	if err != nil {
		return err
	}
	defer reader.Close()
	for ctx.Err() == nil {
		moved, err := c.pull(reader)
		switch {
		case err != nil:
			return err
		case moved:
		case reader.Ended() && s.Snapshot != nil:
			passed, err := driver.(logReader).LogEnd(ctx, env)
			s.Snapshot(passed)
			return err
		case reader.Ended() && s.AllowGaps:
			return nil
		case reader.Ended():
			return reached(reader, ends)
		default:
			select {
			case <-woken:
			case <-ctx.Done():
			}
		}
	}
	return context.Cause(ctx)
}

func (s Source) checkHistory(ctx context.Context, h historian, env spi.Env) error {
	if err := h.CheckHistory(ctx, env, s.Until); err != nil || !s.WholeHistory {
		return err
	}
	lost, err := h.LostHistory(ctx, env, s.Until, s.Scan.Op.(plan.Scan).Changes)
	if lost != "" {
		return errors.New(lost)
	}
	return err
}

// reached fails if a split has become shorter than a job has read it.
func reached(reader spi.Reader, ends map[string]int64) error {
	now, err := endsOf(reader.Snapshot())
	if err != nil && len(ends) > 0 {
		return err
	}
	for _, split := range slices.Sorted(maps.Keys(ends)) {
		if now[split] < ends[split] {
			return fmt.Errorf("%s now ends at %d, and was read up to %d", split, now[split], ends[split])
		}
	}
	return nil
}
