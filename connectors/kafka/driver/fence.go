package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/stream/spi"
)

// Start fences every transaction of former attempts that no manifest names, by
// initialising their ids anew.
func (w *writer) Start(ctx context.Context) error {
	if w.cfg.guarantee != exactlyOnce {
		return nil
	}
	fence := append(slices.Clone(w.fence), w.lingering(ctx, firstID(w.env.Attempt))...)
	slices.Sort(fence)
	fence = slices.Compact(fence)
	outcomes := &outcomeCheck{env: w.env, topic: w.cfg.topic, protocols: w.protocols, clock: w.clock}
	describe, cancel := context.WithTimeout(ctx, startTry)
	defer cancel()
	aborted := outcomes.aborts(describe, w.out.partitions, fence...) // fencing erases what the coordinator knows of them
	errs := make([]error, len(fence))
	slots := make(chan struct{}, commitsAtOnce)
	var wg sync.WaitGroup
	for i, id := range fence {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			// Twice: the producer epoch then tells it from an abort, which some brokers
			// count as one with the first.
			for range 2 {
				if errs[i] = w.initialise(ctx, id); errs[i] != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err // they are all alike
		}
	}
	check, cancel := context.WithTimeout(ctx, max(w.cfg.startup, commitTry))
	defer cancel()
	return outcomes.await(check, aborted...)
}

// lingering lists open transactions of this sink under ids with numbers below a bound. No
// state may know them: their attempt completed no checkpoint, or enlarged its pool after
// the last. Before the writer is open they are all of former attempts, whatever cluster
// counted those; later there may be a successor's.
func (w *writer) lingering(ctx context.Context, below int) (ids []string) {
	ctx, cancel := context.WithTimeout(ctx, startTry)
	defer cancel()
	list, err := kadm.NewClient(w.raw).ListTransactions(ctx, nil, []string{"Ongoing"})
	if err != nil {
		w.env.Log.Info("kafka sink: open transactions cannot be listed", "error", err)
	}
	for _, t := range list {
		rest, ok := strings.CutPrefix(t.TxnID, w.cfg.prefix+"-")
		rest, _, _ = strings.Cut(rest, "~") // of records that were being written again
		a, b, two := strings.Cut(rest, "-")
		subtask, err1 := strconv.Atoi(a)
		number, err2 := strconv.Atoi(b)
		if ok && two && err1 == nil && err2 == nil && number < below && subtask >= 0 && subtask%w.env.Parallelism == w.env.Index {
			ids = append(ids, t.TxnID)
		}
	}
	return ids
}

// blocking returns those ids of another prefix whose open transactions hold up the consumers of this sink's topic.
// The others must not be fenced, because the job that took a restored savepoint may still use them.
func (w *writer) blocking(ctx context.Context, ids []string) []string {
	ctx, cancel := context.WithTimeout(ctx, startTry)
	defer cancel()
	described, err := kadm.NewClient(w.raw).DescribeTransactions(ctx, ids...)
	if err != nil {
		w.env.Log.Warn("kafka sink: open transactions of the former prefix may stay until their timeout", "error", err)
	}
	return slices.DeleteFunc(ids, func(id string) bool {
		return described[id].State != "Ongoing" || len(described[id].Topics[w.cfg.topic]) == 0
	})
}

// errTimeout says that the brokers do not let a transaction be open for so long.
func (w *writer) errTimeout() error {
	return fmt.Errorf("kafka sink: transaction.timeout.ms %d is more than the brokers' transaction.max.timeout.ms allows: raise theirs, or lower it (it is the time between two checkpoints and some minutes at least): %w", w.cfg.txnTimeout.Milliseconds(), spi.ErrStop)
}

// initialise fences one transactional id and aborts what is open under it.
func (w *writer) initialise(ctx context.Context, id string) error {
	return until(ctx, w.clock, w.cfg.startup, func(ctx context.Context) (bool, error) {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID = kmsg.StringPtr(id)
		req.TransactionTimeoutMillis = int32(w.cfg.txnTimeout.Milliseconds())
		req.ProducerID, req.ProducerEpoch = -1, -1
		resp, err := req.RequestWith(ctx, w.raw)
		if err != nil {
			return true, errUnreachable(w.cfg.connection, w.cfg.props, w.cfg.startup, err)
		}
		switch err := kerr.ErrorForCode(resp.ErrorCode); {
		case err == nil:
			return false, nil
		case errors.Is(err, kerr.InvalidTransactionTimeout):
			return false, w.errTimeout()
		case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
			return false, fmt.Errorf("kafka sink: the brokers do not let us use transactional id %q: grant WRITE on the prefix %q", id, w.cfg.prefix)
		default:
			return waits(err), fmt.Errorf("kafka sink: initialising transactional id %q: %w", id, err)
		}
	})
}
