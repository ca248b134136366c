package failover

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// takeTimeout is how long a sink may need for the rows of a checkpoint before it counts as one that refuses them.
const takeTimeout = 15 * time.Second

// A side is one of the sinks, as the committer uses it.
type side struct {
	name      string // for people
	rejects   spec.Rejection
	last      bool // it passes no rejected rows on: it is the last sink, or takes dead letters
	essential bool // nothing stands in for it, so its outage fails the commit: it is last, or the last failover
	byEpoch   bool // it skips a commit unless the epoch is newer than all that it has from the operator
	unswept   bool // its outbox may have abandoned batches; see chooser.sweep
	driver    spi.SinkDriver
	env       spi.Env
	writer    spi.Writer // nil: it is to be opened
	state     []byte     // of the last writer
	wake      chan struct{}
	within    time.Duration  // it counts as one that refuses rows when it did not take those of a checkpoint
	refused   []spi.Rejected // by the writer, since the last look; it is called by Write alone

	committers  map[dataflow.OperatorID]spi.Committer // those that are open
	maintainers atomic.Pointer[[]spi.Maintainer]      // among them; for any goroutine

	// Of a Delta sink: the object that identifies its table, and its content. See bound.go.
	tableObject string
	table       []byte

	// While it refuses rows, which an essential one never does: that is a fault of the commit.
	why   error
	tries int
	next  time.Duration // when it is asked again
}

func (s *chain) side(k int, env spi.Env) (*side, error) {
	x := &side{name: s.sinks[k].Name, rejects: s.spec(k).Rejects, last: k == len(s.sinks)-1, env: env, wake: make(chan struct{}, 1), within: takeTimeout}
	x.committers = map[dataflow.OperatorID]spi.Committer{}
	x.last = x.last || k > s.failovers && s.turned != nil
	x.essential = x.last || k > 0 && k == s.failovers
	x.byEpoch = s.spec(k).BindsTable || x.rejects == spec.RejectsInTransaction
	if s.sinks[k].Kind == "" {
		return x, nil // it gets nothing
	}
	x.driver, x.unswept = s.spec(k).Driver, x.rejects != spec.RejectsNothing
	x.env.Connector, x.env.Hooks, x.env.Index, x.env.Parallelism = s.connector(k, env.Connector), s.sinks[k].Hooks, 0, 1
	x.env.Connector.Options = maps.Clone(x.env.Connector.Options)
	x.env.Connector.Options[spi.BadRecordsOption] = string(spi.BadRoute)
	if k > 0 {
		x.env.Operator += dataflow.OperatorID("." + ordinal(k)) // it may write to the same table
	}
	if x.last {
		x.env.Connector.Options[spi.BadRecordsOption] = string(spi.BadFail)
	}
	x.env.DeadLetter = func(r spi.Rejected, _ int64) { x.refused = append(x.refused, r) }
	x.env.Wake = func() {
		select {
		case x.wake <- struct{}{}:
		default:
		}
	}
	if x.env.Connector.Format == "" {
		return x, nil
	}
	var err error
	x.env.Value, err = s.connectors.ValueCodec(dataflow.Operator{Kind: dataflow.KindSink, Connector: &x.env.Connector}, env.Elem)
	return x, err
}

// open opens what is not open yet. Unless the sink is a table, all that it prepared before must be committed.
func (x *side) open(ctx context.Context) (err error) {
	if x.writer != nil {
		return nil
	}
	state := map[int][]byte{}
	if x.state != nil {
		state[0] = x.state
	}
	w, err := x.driver.OpenWriter(ctx, x.env, state)
	if err != nil {
		return err
	}
	// Start of a sink that rejects rows only empties its outbox, which would delete the batches of open parts.
	if x.unswept = x.rejects != spec.RejectsNothing; !x.unswept {
		if err = w.Start(ctx); err != nil {
			return errors.Join(err, w.Close())
		}
	}
	x.writer = w
	return nil
}

// take writes rows and makes them durable, but not visible. refused tells that the sink can never write some of
// them; then nothing is prepared.
func (x *side) take(ctx context.Context, epoch dataflow.Epoch, all iter.Seq2[*rowBatch, error]) (p spi.Prepared, refused bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, x.within)
	defer cancel()
	defer func() {
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("it takes none within %v: %w", x.within, err)
		}
		if (err != nil || refused) && x.writer != nil {
			err = errors.Join(err, x.writer.Close())
			x.writer = nil
		}
	}()
	if err := x.open(ctx); err != nil {
		return p, false, err
	}
	x.refused = nil
	for rows, err := range all {
		if err == nil {
			err = x.write(ctx, rows)
		}
		if err != nil || len(x.refused) > 0 {
			return p, err == nil, err
		}
	}
	type answer struct {
		p   spi.Prepared
		err error
	}
	done := make(chan answer, 1)
	x.writer.Prepare(epoch, false, func(p spi.Prepared, err error) { done <- answer{p, err} })
	select {
	case a := <-done:
		if a.err == nil { // otherwise the next writer would forget its table
			x.state = a.p.Writer
		}
		return a.p, false, a.err
	case <-ctx.Done():
		return p, false, ctx.Err()
	}
}

// never finds the rows that the sink can never write, and why, by trying each. Nothing is prepared.
func (x *side) never(ctx context.Context, rows *rowBatch) (at []int, whys []error, err error) {
	ctx, cancel := context.WithTimeout(ctx, x.within)
	defer cancel()
	if err := x.open(ctx); err != nil {
		return nil, nil, err
	}
	for i := range rows.rows {
		x.refused = nil
		if err = x.write(ctx, rows.some([]int{i})); err != nil {
			break
		}
		if len(x.refused) > 0 {
			at, whys = append(at, i), append(whys, errors.New(x.refused[0].Error))
		}
	}
	err = errors.Join(err, x.writer.Close())
	x.writer = nil
	return at, whys, err
}

// write hands all rows to the writer.
func (x *side) write(ctx context.Context, rows *rowBatch) error {
	for from := 0; from < rows.Len(); {
		n, err := x.writer.Write(rows, from)
		if from += n; err != nil {
			return err
		}
		if n > 0 {
			continue
		}
		select {
		case <-x.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// commit makes visible what was prepared for an epoch.
func (x *side) commit(ctx context.Context, epoch dataflow.Epoch, via []int, handles [][]byte) (string, error) {
	var all []dataflow.CommitHandle
	for i, h := range handles {
		all = append(all, dataflow.CommitHandle{Epoch: epoch, Seq: i, Data: h})
	}
	return x.commitHandles(ctx, epoch, via, all)
}

func (x *side) commitHandles(
	ctx context.Context, epoch dataflow.Epoch, via []int, all []dataflow.CommitHandle,
) (result string, err error) {
	committer, err := x.committer(ctx, via)
	if err != nil {
		return "", err
	}
	if len(all) > 0 {
		if result, err = committer.Commit(ctx, epoch, all); err != nil {
			return "", err
		}
	}
	if x.writer != nil {
		x.writer.Finished(epoch)
	}
	return result, nil
}

// committer returns the committer for rows that other sinks had prepared before, if any. Such rows may arrive after
// other rows of their epoch, or of later ones. Epochs only grow along one route, so a sink that deduplicates by epoch
// sees each route as an operator of its own.
func (x *side) committer(ctx context.Context, via []int) (spi.Committer, error) {
	env := x.env
	if x.byEpoch {
		for _, k := range via {
			env.Operator += dataflow.OperatorID(".via-" + ordinal(k))
		}
	}
	if c := x.committers[env.Operator]; c != nil {
		return c, nil
	}
	c, err := x.driver.OpenCommitter(ctx, env)
	if err != nil {
		return nil, err
	}
	x.committers[env.Operator] = c
	if m, ok := c.(spi.Maintainer); ok {
		all := append(slices.Clone(x.maintained()), m)
		x.maintainers.Store(&all)
	}
	return c, nil
}

// maintained returns the open committers that are maintainers.
func (x *side) maintained() []spi.Maintainer {
	if all := x.maintainers.Load(); all != nil {
		return *all
	}
	return nil
}

func (x *side) close() (err error) {
	if x.writer != nil {
		err = x.writer.Close()
	}
	for _, c := range x.committers {
		err = errors.Join(err, c.Close())
	}
	x.writer = nil
	clear(x.committers)
	x.maintainers.Store(nil)
	return err
}
