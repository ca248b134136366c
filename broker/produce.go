package broker

import (
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/broker/partition"
	"github.com/weirstream/weir/broker/txn"
)

// Versions of Produce: from one on clients know that a transaction may have to be
// aborted, from the next on they need not announce its partitions.
const abortableFrom, implicitFrom = 11, 12

// An item is one batch of a request on its way into a log.
type item struct {
	topic  *topic
	part   int32
	batch  partition.Batch
	log    *partition.Log
	placed partition.Appended
	err    error
}

func (c *call) produce(req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) func() {
	var items []*item
	for _, rt := range req.Topics {
		name := &rt.Topic
		if req.Version >= 13 {
			name = nil
		}
		t, err := c.topicOf(name, rt.TopicID)
		for _, rp := range rt.Partitions {
			i := &item{topic: t, part: rp.Partition, batch: rp.Records, err: err}
			if i.err == nil {
				i.err = i.check(c.now())
			}
			items = append(items, i)
		}
	}
	if req.Acks < -1 || req.Acks > 1 {
		for _, i := range items {
			i.err = kerr.InvalidRequiredAcks
		}
	}
	c.append(items, req)
	return func() {
		flush(items)
		c.answerProduce(items, req, resp)
	}
}

// check tells what is wrong with a batch whatever the log holds.
func (i *item) check(now int64) (err error) {
	if i.log, err = i.topic.log(i.part); err != nil {
		return err
	}
	if int64(len(i.batch)) > i.topic.limits.messageBytes {
		return kerr.MessageTooLarge
	}
	if !i.batch.Sendable() {
		return kerr.CorruptMessage
	}
	first, latest := i.batch.Times()
	if !i.topic.limits.Stamp && (now-first > i.topic.limits.maxAge || latest-now > i.topic.limits.maxFuture) {
		return kerr.InvalidTimestamp
	}
	if i.topic.limits.compacted {
		return i.batch.CheckKeys()
	}
	return nil
}

// append writes what is good of a request. A transaction cannot end meanwhile.
func (c *call) append(items []*item, req *kmsg.ProduceRequest) {
	if req.TransactionID != nil {
		t := c.lockTxn(*req.TransactionID, false)
		if t == nil {
			for _, i := range items {
				i.err = kerr.InvalidProducerIDMapping
			}
			return
		}
		defer t.Unlock()
		if err := c.finish(t); err != nil { // a full disk may have kept the markers back
			for _, i := range items {
				i.err = err
			}
			return
		}
		c.admit(t, items, req.Version)
	}
	for _, i := range items {
		if i.err == nil && i.batch.Transactional() && req.TransactionID == nil {
			i.err = kerr.InvalidTxnState
		}
		if i.err == nil {
			i.placed, i.err = i.log.Append(i.batch, c.now(), i.topic.limits.Limits)
		}
	}
}

// admit makes the partitions part of the transaction, if the client has the right to.
func (c *call) admit(t *transaction, items []*item, version int16) {
	unannounced := kerr.InvalidTxnState
	if version >= abortableFrom {
		unannounced = kerr.TransactionAbortable
	}
	var parts []txn.Partition
	for _, i := range items {
		if i.err != nil || !i.batch.Transactional() {
			continue
		}
		p := txn.Partition{Topic: i.topic.name, Partition: i.part}
		switch err := t.Owner(txn.Producer{ID: i.batch.ProducerID(), Epoch: i.batch.ProducerEpoch()}); {
		case errors.Is(err, kerr.ProducerFenced):
			i.err = kerr.InvalidProducerEpoch
		case err != nil:
			i.err = err
		case version >= implicitFrom:
			parts = append(parts, p)
		case !t.Has(p):
			i.err = unannounced
		}
	}
	if len(parts) == 0 || !slices.ContainsFunc(parts, func(p txn.Partition) bool { return !t.Has(p) }) {
		return
	}
	if err := c.change(t, func() error { t.Add(c.now(), parts...); return nil }); err != nil {
		for _, i := range items {
			i.err = err
		}
	}
}

// flush waits until all that was appended is on disk: the files at once, for the disk
// takes about as long for eight as for one.
func flush(items []*item) {
	var wg sync.WaitGroup
	for _, i := range items {
		if i.err == nil {
			wg.Go(func() { i.err = i.log.Sync(i.placed.Next) })
		}
	}
	wg.Wait()
}

func (c *call) answerProduce(items []*item, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	n := 0
	for _, rt := range req.Topics {
		r := kmsg.NewProduceResponseTopic()
		r.Topic, r.TopicID = rt.Topic, rt.TopicID
		for range rt.Partitions {
			i := items[n]
			n++
			p := kmsg.NewProduceResponseTopicPartition()
			p.Partition, p.ErrorCode, p.ErrorMessage = i.part, code(i.err), message(i.err)
			p.BaseOffset, p.LogAppendTime, p.LogStartOffset = -1, -1, -1
			if i.err == nil {
				p.BaseOffset, p.LogStartOffset = i.placed.Offset, i.placed.Start
				if i.topic.limits.Stamp {
					_, p.LogAppendTime = i.batch.Times()
				}
			}
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
}
