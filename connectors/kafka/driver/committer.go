package driver

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

const (
	commitsAtOnce = 16
	commitTry     = 30 * time.Second      // of one Commit call, before the engine is told to try again
	commitPause   = 20 * time.Millisecond // before a repeat
	markerTry     = 2 * time.Second       // of writing a commit marker
	adminTry      = 10 * time.Second      // of one request
)

// committer commits prepared transactions.
type committer struct {
	env       spi.Env
	cfg       *sinkConfig
	protocols *protocols  // nil unless exactly once
	client    *kgo.Client // their common one
	outcomes  *outcomeCheck
	clock     clock.Clock
	before    func(step int) // of bringing records back, for tests; nil: nobody looks
}

// OpenCommitter opens the committer of a sink.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	cfg, err := readSink(env.Connector, env.Settings, env.Pipeline, env.Operator)
	if err != nil {
		return nil, err
	}
	c := &committer{env: env, cfg: cfg, clock: s.clock()}
	if cfg.guarantee != exactlyOnce {
		return c, nil
	}
	if c.protocols, err = newProtocols(cfg.props, env); err != nil {
		return nil, err
	}
	c.client = c.protocols.common()
	c.outcomes = &outcomeCheck{env: env, topic: cfg.topic, protocols: c.protocols, clock: c.clock}
	if err := c.protocols.negotiate(ctx, c.clock, cfg); err != nil {
		c.protocols.close()
		return nil, err
	}
	return c, nil
}

// Check has nothing to compare: a topic does not say which epoch wrote it.
func (c *committer) Check(context.Context, dataflow.Epoch) error { return nil }

// Commit ends every prepared transaction. It may be repeated: a committed one
// answers the same again until its id is initialised anew, which no writer does
// before the epoch is finished. It returns when every partition has the commit.
func (c *committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	if c.client == nil || len(handles) == 0 {
		return "nothing to commit", nil
	}
	parsed := make([]handle, len(handles))
	records := int64(0)
	for i, h := range handles {
		var err error
		if parsed[i], err = parseHandle(h.Data); err != nil {
			return "", err
		}
		records += parsed[i].Records
	}
	whole := ctx
	ctx, cancel := context.WithTimeout(ctx, commitTry)
	defer cancel()
	errs := make([]error, len(handles))
	ended := make([]ending, len(handles))
	slots := make(chan struct{}, commitsAtOnce)
	var wg sync.WaitGroup
	for i := range parsed {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			ended[i], errs[i] = c.end(ctx, whole, epoch, handles[i], parsed[i])
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return "", err
	}
	check, cancel := context.WithTimeout(whole, commitTry)
	defer cancel()
	if err := c.outcomes.await(check, ended...); err != nil {
		return "", err
	}
	return fmt.Sprintf("%d transactions of %d records", len(handles), records), nil
}

// end commits one transaction, repeating through answers that only mean wait. Where
// records must be written again it has the time of whole. It returns the transaction that has the records.
func (c *committer) end(ctx, whole context.Context, epoch dataflow.Epoch, from dataflow.CommitHandle, h handle) (ending, error) {
	failpoint.Hit(failpoint.KafkaBeforeEndTxn, failpoint.Int("epoch", int64(epoch)), failpoint.Str("id", h.ID), failpoint.Int("records", h.Records))
	for {
		code, err := c.protocols.endTxn(ctx, h, true)
		switch {
		case err == nil && code == nil:
			failpoint.Hit(failpoint.KafkaAfterEndTxn, failpoint.Int("epoch", int64(epoch)), failpoint.Str("id", h.ID), failpoint.Int("records", h.Records))
			return h.ending(true), nil
		case err == nil && !waits(code):
			if h.Marked {
				look, cancel := context.WithTimeout(ctx, adminTry)
				in, err := hasMarker(look, c.clock, c.client, h, c.cfg.topic)
				cancel()
				if in {
					c.env.Log.Info("kafka sink: the commit marker shows that a transaction was committed before", "id", h.ID, "epoch", epoch, "answer", code)
					if _, err := fateOf(ctx, c.client, c.cfg.topic, h); errors.Is(err, spi.ErrStop) { // a partition says otherwise
						return ending{}, fmt.Errorf("kafka sink: %q epoch %d: %w", c.env.Operator, epoch, err)
					}
					return h.ending(true), nil
				}
				if err != nil {
					c.env.Log.Warn("kafka sink: the commit marker cannot be read", "id", h.ID, "epoch", epoch, "error", err)
				}
			}
			if len(h.At) > 0 {
				e, err := c.bringBack(whole, h, code)
				if err != nil {
					return e, fmt.Errorf("kafka sink: %q epoch %d: the transaction %v that subtask %d prepared in epoch %d with %d records was not committed (%w): %w",
						c.env.Operator, epoch, h, from.Subtask, from.Epoch, h.Records, code, err)
				}
				return e, nil
			}
			return ending{}, fmt.Errorf("kafka sink: %q epoch %d: the transaction %v that subtask %d prepared in epoch %d with %d records was not committed: %w: it was open longer than transaction.timeout.ms (%d), its id has expired, or another job uses the prefix %q; whether its records are in topic %q must be looked up before going on: %w",
				c.env.Operator, epoch, h, from.Subtask, from.Epoch, h.Records, code, c.cfg.txnTimeout.Milliseconds(), c.cfg.prefix, c.cfg.topic, spi.ErrStop)
		case err == nil:
			err = code
		}
		if clock.Sleep(ctx, c.clock, commitPause) != nil {
			return ending{}, fmt.Errorf("kafka sink: committing the transaction %v of epoch %d: %w", h, epoch, err)
		}
	}
}

// waits tells the answers that mean: not now, ask again.
func waits(code error) bool {
	return errors.Is(code, kerr.ConcurrentTransactions) || kerr.IsRetriable(code)
}

// Close leaves the brokers.
func (c *committer) Close() error {
	if c.protocols != nil {
		c.protocols.close()
	}
	return nil
}
