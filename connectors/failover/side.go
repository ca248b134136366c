package failover

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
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
	last      bool        // it passes no rejected rows on: it is the last sink, or takes dead letters
	essential bool        // nothing stands in for it, so its outage fails the commit: it is last, or the last failover
	once      bool        // it recognizes a repeated commit by its epoch, so it takes one commit per epoch
	hasPart   func() bool // see chooser.hasPart
	driver    spi.SinkDriver
	env       spi.Env
	writer    spi.Writer    // nil: it is to be opened
	committer spi.Committer // likewise
	state     []byte        // of the last writer
	wake      chan struct{}
	within    time.Duration  // it counts as one that refuses rows when it did not take those of a checkpoint
	refused   []spi.Rejected // by the writer, since the last look; it is called by Write alone

	maintainer atomic.Pointer[spi.Maintainer] // committer, if it is one; for any goroutine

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
	x.last = x.last || k > s.failovers && s.turned != nil
	x.essential = x.last || k > 0 && k == s.failovers
	x.once = s.spec(k).BindsTable || x.rejects == spec.RejectsInTransaction
	if s.sinks[k].Kind == "" {
		return x, nil // it gets nothing
	}
	x.driver = s.spec(k).Driver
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
	// Start of a sink that rejects rows only empties its outbox, which would delete the batches of a part.
	if x.rejects == spec.RejectsNothing || !x.hasPart() {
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
func (x *side) commit(ctx context.Context, epoch dataflow.Epoch, handles [][]byte) (result string, err error) {
	var all []dataflow.CommitHandle
	for i, h := range handles {
		all = append(all, dataflow.CommitHandle{Epoch: epoch, Seq: i, Data: h})
	}
	return x.commitHandles(ctx, epoch, all)
}

func (x *side) commitHandles(
	ctx context.Context, epoch dataflow.Epoch, all []dataflow.CommitHandle,
) (result string, err error) {
	if x.committer == nil {
		if x.committer, err = x.driver.OpenCommitter(ctx, x.env); err != nil {
			return "", err
		}
		if m, ok := x.committer.(spi.Maintainer); ok {
			x.maintainer.Store(&m)
		}
	}
	if len(all) > 0 {
		if result, err = x.committer.Commit(ctx, epoch, all); err != nil {
			return "", err
		}
	}
	if x.writer != nil {
		x.writer.Finished(epoch)
	}
	return result, nil
}

func (x *side) close() (err error) {
	if x.writer != nil {
		err = x.writer.Close()
	}
	if x.committer != nil {
		err = errors.Join(err, x.committer.Close())
	}
	x.writer, x.committer = nil, nil
	return err
}
