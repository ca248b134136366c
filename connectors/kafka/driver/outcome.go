package driver

// A transaction is over only when each of its partitions has a control record, which Kafka calls a marker. Kafka 4.3.0
// and 4.4.0 can confirm a commit or an abort, and skip the marker of a partition that has no leader (KAFKA-20734). The
// transaction then hangs there: consumers stop at it, and the next marker of its producer decides its rows.
//
// Invariant: the sink neither forgets a transaction nor reuses its id until the coordinator has finished it, and each
// partition's leader has then shown it as closed. The order matters, because a leader shows a marker before the
// replicas have it. The rows become visible no later for this: only the end of the checkpoint waits.
//
// A missing marker is written by an empty transaction with the same id, partitions and outcome. Unlike WriteTxnMarkers,
// that needs no privilege on the cluster.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

// An ending is a transaction whose outcome the coordinator has decided.
type ending struct {
	id     string
	pid    int64
	epoch  int16 // of its records, or less: an open transaction with an older one is another one
	commit bool
	last   map[int32]int64 // by partition: an open transaction that begins later is another one
}

// anywhere is the last offset of a transaction whose records are not known.
const anywhere = math.MaxInt64

func (h handle) ending(commit bool) ending {
	e := ending{id: h.ID, pid: h.PID, epoch: h.Epoch, commit: commit, last: map[int32]int64{}}
	for _, s := range h.stretches() {
		e.last[int32(s.Partition)] = s.Last
	}
	return e
}

// An outcomeCheck makes sure that the transactions of a sink have ended in all their partitions. It is safe for
// concurrent use.
type outcomeCheck struct {
	env       spi.Env
	topic     string
	protocols *protocols
	clock     clock.Clock
	warned    atomic.Bool // that the brokers do not allow the check
}

// errNotAllowed wraps the answer of a cluster that does not describe transactions or producers to this user.
var errNotAllowed = errors.New("the brokers do not allow the check")

// await returns when no partition has one of some transactions open.
func (c *outcomeCheck) await(ctx context.Context, all ...ending) error {
	all = slices.DeleteFunc(slices.Clone(all), func(e ending) bool { return len(e.last) == 0 }) // as in old handles
	if len(all) == 0 || failpoint.Off(failpoint.KafkaMarkers) {
		return nil
	}
	loop := retry.Policy{First: 2 * time.Millisecond, Max: 500 * time.Millisecond}.Start(c.clock)
	var last error
	for {
		err := c.try(ctx, all)
		if errors.Is(err, errNotAllowed) { // such a sink has always worked, so it is not stopped
			if !c.warned.Swap(true) {
				c.env.Log.Warn("kafka sink: a hanging transaction would not be noticed: grant READ on the topic",
					"topic", c.topic, "error", err)
			}
			return nil
		}
		if err == nil || errors.Is(err, spi.ErrStop) {
			return err
		}
		if ctx.Err() == nil || last == nil { // the cause is more useful than the deadline
			last = err
		}
		if loop.Wait(ctx) != nil {
			return fmt.Errorf("kafka sink: the outcome of a transaction has not reached all partitions of topic %q: %w", c.topic, last)
		}
	}
}

// try checks once, and writes the markers that are missing. It returns nil only if none was.
func (c *outcomeCheck) try(ctx context.Context, all []ending) error {
	var ids []string
	for _, e := range all {
		ids = append(ids, e.id)
	}
	states, err := kadm.NewClient(c.protocols.common()).DescribeTransactions(ctx, ids...)
	if err != nil {
		return notAllowed(err)
	}
	for _, s := range states {
		if s.Err != nil && !errors.Is(s.Err, kerr.TransactionalIDNotFound) {
			return notAllowed(s.Err)
		}
		if strings.HasPrefix(s.State, "Prepare") {
			return fmt.Errorf("the coordinator is still writing the markers of %s", s.TxnID)
		}
	}
	producers, err := c.describeProducers(ctx, all)
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range all {
		var hanging []int32
		extended := false // a later transaction has added records to the open one
		for partition, last := range e.last {
			p, open := producers[producerIn{partition, e.pid}]
			if open && p.CurrentTxnStartOffset <= last && p.ProducerEpoch >= int32(e.epoch) {
				hanging, extended = append(hanging, partition), extended || e.commit && p.ProducerEpoch > int32(e.epoch)
			}
		}
		if slices.Sort(hanging); hanging != nil {
			errs = append(errs, c.repair(ctx, e, hanging, states[e.id], extended))
		}
	}
	return errors.Join(errs...)
}

// notAllowed wraps the errors that no retry cures in errNotAllowed.
func notAllowed(err error) error {
	answer, answered := errors.AsType[*kerr.Error](err)
	if answered && !waits(answer) || unknownRequest(err) {
		return fmt.Errorf("%w: %w", errNotAllowed, err)
	}
	return err
}

// unknownRequest reports whether a broker, such as that of another vendor, does not offer a request. franz-go does not
// export this error, so only its text identifies it.
func unknownRequest(err error) bool { return strings.Contains(err.Error(), "broker is too old") }

type producerIn struct {
	partition int32
	pid       int64
}

type activeProducer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

// describeProducers returns the producers that have a transaction open in the partitions of some endings.
func (c *outcomeCheck) describeProducers(ctx context.Context, all []ending) (map[producerIn]activeProducer, error) {
	partitions := map[int32]int64{}
	for _, e := range all {
		maps.Copy(partitions, e.last)
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: c.topic, Partitions: slices.Sorted(maps.Keys(partitions))}}
	open := map[producerIn]activeProducer{}
	for _, shard := range c.protocols.common().RequestSharded(ctx, req) {
		if errors.Is(shard.Err, kerr.UnknownTopicOrPartition) { // it was deleted, and its transactions with it
			continue
		}
		if shard.Err != nil {
			return nil, notAllowed(shard.Err)
		}
		for _, t := range shard.Resp.(*kmsg.DescribeProducersResponse).Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return nil, notAllowed(fmt.Errorf("partition %d: %w", p.Partition, err))
				}
				for _, producer := range p.ActiveProducers {
					if producer.CurrentTxnStartOffset >= 0 {
						open[producerIn{p.Partition, producer.ProducerID}] = producer
					}
				}
			}
		}
	}
	return open, nil
}

// repair ends a transaction once more in the partitions where it hangs. It always returns an error, so that the result
// is checked.
func (c *outcomeCheck) repair(ctx context.Context, e ending, hanging []int32, now kadm.DescribedTransaction, extended bool) error {
	hangs := fmt.Errorf("the transaction of %s is still open in the partitions %v, although its coordinator has ended it (KAFKA-20734)", e.id, hanging)
	// An open transaction is an interrupted repair only if it has nothing but those partitions, and no records there.
	foreign := extended
	for topic, partitions := range now.Topics {
		for partition := range partitions {
			foreign = foreign || now.State == "Ongoing" && (topic != c.topic || !slices.Contains(hanging, partition))
		}
	}
	if now.Err != nil || now.ProducerID != e.pid || foreign {
		return fmt.Errorf("kafka sink: topic %q: %w. Its id has expired or has been used again since, so end it with "+
			"WriteTxnMarkers (commit: %t), and start the job again: %w", c.topic, hangs, e.commit, spi.ErrStop)
	}
	c.env.Log.Warn("kafka sink: the brokers have skipped the marker of a transaction, which is written now (KAFKA-20734)",
		"id", e.id, "topic", c.topic, "partitions", hanging, "commit", e.commit)
	// Only the older protocol can add a partition without a record. It also leaves the producer epoch as it is.
	empty := handle{ID: e.id, PID: e.pid, Epoch: now.ProducerEpoch, Version: kafka3}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = empty.ID, empty.PID, empty.Epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: c.topic, Partitions: hanging}}
	resp, err := req.RequestWith(ctx, c.protocols.clients[kafka3])
	if err != nil {
		return errors.Join(hangs, err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return errors.Join(hangs, err)
			}
		}
	}
	code, err := c.protocols.endTxn(ctx, empty, e.commit)
	return errors.Join(hangs, code, err)
}

// aborts returns the transactions of some ids that were aborted, or will be when their ids are fenced.
func (c *outcomeCheck) aborts(ctx context.Context, partitions int, ids ...string) (all []ending) {
	if len(ids) == 0 { // which would describe all transactions
		return nil
	}
	states, err := kadm.NewClient(c.protocols.common()).DescribeTransactions(ctx, ids...)
	if err != nil {
		c.env.Log.Warn("kafka sink: the aborts of earlier transactions cannot be checked", "error", err)
	}
	for _, s := range states {
		e := ending{id: s.TxnID, pid: s.ProducerID, epoch: s.ProducerEpoch, last: map[int32]int64{}}
		switch s.State {
		case "Ongoing":
			for partition := range s.Topics[c.topic] {
				e.last[partition] = anywhere
			}
		case "PrepareAbort", "CompleteAbort": // its time-out has raised the epoch, and its partitions are forgotten
			e.epoch--
			for partition := range int32(partitions) {
				e.last[partition] = anywhere
			}
		default:
			continue
		}
		all = append(all, e)
	}
	return all
}
