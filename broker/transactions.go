package broker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/broker/journal"
	"github.com/weirstream/weir/broker/partition"
	"github.com/weirstream/weir/broker/txn"
)

const (
	maxTxnTimeout = 24 * 60 * 60 * 1000     // milliseconds
	idleID        = 7 * 24 * 60 * 60 * 1000 // after which transactional ids and offsets are forgotten
)

// A transaction is the state of a transactional id. Its lock is held over every
// change, the writing of the markers included.
type transaction struct {
	sync.Mutex
	id   string
	gone bool // forgotten: whoever waited for the lock looks it up again
	txn.State
}

const txnKey = "txn/"

// keep puts the state of a transactional id into the journal.
func (b *Broker) keep(t *transaction, others ...journal.Change) error {
	return b.journal.Write(append(others, journal.Set(txnKey+t.id, &t.State))...)
}

// change alters the state of a transactional id and keeps it; or neither.
func (b *Broker) change(t *transaction, alter func() error) error {
	old := t.State
	err := alter()
	if err == nil {
		err = b.keep(t)
	}
	if err != nil {
		t.State = old
	}
	return err
}

// lockTxn returns the transactional id locked; nil if it was never used, unless make
// is set.
func (b *Broker) lockTxn(id string, make bool) *transaction {
	for {
		b.mu.Lock()
		t := b.txns[id]
		if t == nil && make {
			t = &transaction{id: id, State: txn.New()}
			b.txns[id] = t
		}
		b.mu.Unlock()
		if t == nil {
			return nil
		}
		if t.Lock(); !t.gone {
			return t
		}
		t.Unlock()
	}
}

func (b *Broker) allTxns() []*transaction {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := make([]*transaction, 0, len(b.txns))
	for _, id := range slices.Sorted(maps.Keys(b.txns)) {
		out = append(out, b.txns[id])
	}
	return out
}

// loadTxns reads the transactions, finishes those whose outcome was decided, and
// aborts what is open in a log and nobody's.
func (b *Broker) loadTxns() error {
	owner := map[int64]*transaction{}
	for id, v := range b.journal.All(txnKey) {
		t := &transaction{id: id}
		if err := unmarshal(v, &t.State); err != nil {
			return fmt.Errorf("transactional id %q: %w", id, err)
		}
		b.txns[id], owner[t.Producer.ID] = t, t
	}
	for _, t := range b.allTxns() {
		if t.Phase == txn.Ongoing {
			t.Started = b.now() // nobody could end it while the broker was away
			for _, o := range t.Offsets {
				b.groupOf(o.Group).pend(t.id, o.Partition)
			}
		}
		if err := b.finish(t); err != nil {
			return err
		}
	}
	for _, t := range b.allTopics() {
		for p, l := range t.logs {
			for pid, epoch := range l.OpenTxns() {
				if o := owner[pid]; o != nil && o.Owner(txn.Producer{ID: pid, Epoch: epoch}) == nil {
					if o.Add(b.now(), txn.Partition{Topic: t.name, Partition: int32(p)}) {
						if err := b.keep(o); err != nil { // a loss of power took the entry
							return err
						}
					}
					continue
				}
				b.log.Warn("an open transaction that nobody can end is aborted", "topic", t.name, "partition", p, "producer_id", pid)
				end, err := l.EndTxn(pid, epoch, false, b.now())
				if err := errors.Join(err, l.Sync(end)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// finish writes the markers of a transaction whose outcome is decided, if they are
// missing, and closes it. The caller holds its lock.
func (b *Broker) finish(t *transaction) error {
	commit, ending := t.Ending()
	if !ending {
		return nil
	}
	if err := b.journal.Sync(); err != nil { // before the first marker
		return err
	}
	var markers []*item
	for _, p := range t.Partitions {
		l, err := b.topic(p.Topic).log(p.Partition)
		if err != nil {
			continue // the topic is deleted
		}
		end, err := l.EndTxn(t.Marker.ID, t.Marker.Epoch, commit, b.now())
		if err != nil {
			return err
		}
		markers = append(markers, &item{log: l, placed: partition.Appended{Next: end}})
	}
	flush(markers)
	for _, m := range markers {
		if m.err != nil {
			return m.err
		}
	}
	return b.close(t)
}

// close ends a transaction whose markers are written, and makes its offsets count.
func (b *Broker) close(t *transaction) error {
	groups := map[string][]txn.Offset{}
	for _, o := range t.Offsets {
		groups[o.Group] = nil
	}
	for _, o := range t.Finish() {
		groups[o.Group] = append(groups[o.Group], o)
	}
	var changes []journal.Change
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		changes = append(changes, b.groupOf(name).settle(t.id, groups[name], b.now())...)
	}
	return b.keep(t, changes...)
}

// expireTxns aborts transactions that are open for too long.
func (b *Broker) expireTxns() {
	for _, t := range b.allTxns() {
		if !t.TryLock() {
			continue // in use
		}
		if t.Expired(b.now()) {
			b.log.Info("a transaction is aborted: its time is over", "id", t.id, "timeout_ms", t.Timeout)
			if err := b.fence(t); err != nil {
				b.log.Error("a transaction is not aborted", "id", t.id, "error", err)
			}
		}
		t.Unlock()
	}
}

func (b *Broker) fence(t *transaction) error {
	if err := b.change(t, func() error { t.Fence(b.now()); return nil }); err != nil {
		return err
	}
	return b.finish(t)
}

// sweepIDs forgets transactional ids that nobody used for long, and offsets likewise.
func (b *Broker) sweepIDs() {
	before := b.now() - idleID
	for _, t := range b.allTxns() {
		if !t.TryLock() {
			continue
		}
		if _, ending := t.Ending(); !ending && t.Phase != txn.Ongoing && t.Used < before && b.journal.Write(journal.Delete(txnKey+t.id)) == nil {
			t.gone = true
			b.mu.Lock()
			delete(b.txns, t.id)
			b.mu.Unlock()
		}
		t.Unlock()
	}
	for _, g := range b.allGroups() {
		if err := g.forgetBefore(before); err != nil {
			b.log.Warn("old offsets are not deleted", "group", g.name, "error", err)
		}
	}
}

func (c *call) initProducerID(req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) {
	resp.ProducerID, resp.ProducerEpoch = txn.None, txn.None
	p, err := c.initProducer(req)
	if err == nil {
		resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
	}
	resp.ErrorCode = code(err)
}

func (c *call) initProducer(req *kmsg.InitProducerIDRequest) (txn.Producer, error) {
	if req.TransactionalID == nil {
		id, err := c.newPID()
		return txn.Producer{ID: id}, errors.Join(err, c.journal.Sync())
	}
	id := *req.TransactionalID
	if id == "" {
		return txn.Producer{}, kerr.InvalidRequest
	}
	if req.TransactionTimeoutMillis <= 0 || req.TransactionTimeoutMillis > maxTxnTimeout {
		return txn.Producer{}, kerr.InvalidTransactionTimeout
	}
	t := c.lockTxn(id, true)
	defer t.Unlock()
	if err := c.finish(t); err != nil {
		return txn.Producer{}, err
	}
	expected := txn.Producer{ID: txn.None, Epoch: txn.None}
	if req.ProducerID >= 0 {
		expected = txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	}
	if t.Phase == txn.Ongoing { // it is aborted, even if the client is then refused
		current := t.Producer
		if err := c.fence(t); err != nil {
			return txn.Producer{}, err
		}
		if expected == current {
			expected = t.Producer
		}
	}
	err := c.change(t, func() error { return t.Init(expected, req.TransactionTimeoutMillis, c.now(), c.newPID) })
	if err == nil {
		err = c.journal.Sync()
	}
	return t.Producer, err
}

// owned lets alter change the transactional id of a request, if the request comes from
// its producer.
func (c *call) owned(id string, p txn.Producer, alter func(*transaction) error) error {
	t := c.lockTxn(id, false)
	if t == nil {
		return kerr.InvalidProducerIDMapping
	}
	defer t.Unlock()
	if err := t.Owner(p); err != nil {
		return err
	}
	if err := c.finish(t); err != nil { // a full disk may have kept the markers back
		return err
	}
	return c.change(t, func() error { return alter(t) })
}

// fenced is the code of an error of the coordinator: clients of old versions know one
// word for two.
func fenced(err error, version, since int16) int16 {
	if version < since && errors.Is(err, kerr.ProducerFenced) {
		return kerr.InvalidProducerEpoch.Code
	}
	return code(err)
}

func (c *call) addPartitions(req *kmsg.AddPartitionsToTxnRequest, resp *kmsg.AddPartitionsToTxnResponse) {
	var parts []txn.Partition
	missing := false
	for _, rt := range req.Topics {
		r := kmsg.NewAddPartitionsToTxnResponseTopic()
		r.Topic = rt.Topic
		for _, n := range rt.Partitions {
			p := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			p.Partition = n
			if _, err := c.topic(rt.Topic).log(n); err != nil {
				p.ErrorCode, missing = code(err), true
			}
			r.Partitions = append(r.Partitions, p)
			parts = append(parts, txn.Partition{Topic: rt.Topic, Partition: n})
		}
		resp.Topics = append(resp.Topics, r)
	}
	err := error(kerr.OperationNotAttempted)
	if !missing {
		err = c.owned(req.TransactionalID, txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, func(t *transaction) error {
			t.Add(c.now(), parts...)
			return nil
		})
	}
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			if p := &resp.Topics[i].Partitions[j]; p.ErrorCode == 0 {
				p.ErrorCode = fenced(err, req.Version, 2)
			}
		}
	}
}

func (c *call) addOffsets(req *kmsg.AddOffsetsToTxnRequest, resp *kmsg.AddOffsetsToTxnResponse) {
	err := c.owned(req.TransactionalID, txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, func(t *transaction) error {
		t.AddGroup(c.now(), req.Group)
		return nil
	})
	resp.ErrorCode = fenced(err, req.Version, 2)
}

func (c *call) endTxn(req *kmsg.EndTxnRequest, resp *kmsg.EndTxnResponse) {
	resp.ProducerID, resp.ProducerEpoch = txn.None, txn.None
	t := c.lockTxn(req.TransactionalID, false)
	if t == nil {
		resp.ErrorCode = kerr.InvalidProducerIDMapping.Code
		return
	}
	defer t.Unlock()
	err := c.finish(t)
	if err == nil {
		err = c.change(t, func() error {
			return t.End(txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, req.Commit, req.Version >= 5, c.now(), c.newPID)
		})
	}
	if err == nil {
		err = c.finish(t)
	}
	if err == nil {
		resp.ProducerID, resp.ProducerEpoch = t.Producer.ID, t.Producer.Epoch
	}
	resp.ErrorCode = fenced(err, req.Version, 2)
}

func (c *call) describeTransactions(req *kmsg.DescribeTransactionsRequest, resp *kmsg.DescribeTransactionsResponse) {
	for _, id := range req.TransactionalIDs {
		s := kmsg.NewDescribeTransactionsResponseTransactionState()
		s.TransactionalID = id
		t := c.lockTxn(id, false)
		if t == nil {
			s.ErrorCode = kerr.TransactionalIDNotFound.Code
			resp.TransactionStates = append(resp.TransactionStates, s)
			continue
		}
		s.State, s.TimeoutMillis, s.StartTimestamp = string(t.Phase), t.Timeout, -1
		if t.Phase == txn.Ongoing {
			s.StartTimestamp = t.Started
		}
		s.ProducerID, s.ProducerEpoch = t.Producer.ID, t.Producer.Epoch
		topics := map[string][]int32{}
		for _, p := range t.Partitions {
			topics[p.Topic] = append(topics[p.Topic], p.Partition)
		}
		t.Unlock()
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			st := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
			st.Topic, st.Partitions = name, topics[name]
			s.Topics = append(s.Topics, st)
		}
		resp.TransactionStates = append(resp.TransactionStates, s)
	}
}

func (c *call) listTransactions(req *kmsg.ListTransactionsRequest, resp *kmsg.ListTransactionsResponse) {
	for _, t := range c.allTxns() {
		t.Lock()
		s := kmsg.NewListTransactionsResponseTransactionState()
		s.TransactionalID, s.ProducerID, s.TransactionState = t.id, t.Producer.ID, string(t.Phase)
		age := int64(0)
		if t.Phase == txn.Ongoing {
			age = c.now() - t.Started
		}
		t.Unlock()
		if len(req.StateFilters) > 0 && !slices.Contains(req.StateFilters, s.TransactionState) ||
			len(req.ProducerIDFilters) > 0 && !slices.Contains(req.ProducerIDFilters, s.ProducerID) ||
			req.Version >= 1 && req.DurationFilterMillis >= 0 && age < req.DurationFilterMillis {
			continue
		}
		resp.TransactionStates = append(resp.TransactionStates, s)
	}
}

func (c *call) describeProducers(req *kmsg.DescribeProducersRequest, resp *kmsg.DescribeProducersResponse) {
	for _, rt := range req.Topics {
		r := kmsg.NewDescribeProducersResponseTopic()
		r.Topic = rt.Topic
		for _, n := range rt.Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = n
			l, err := c.topic(rt.Topic).log(n)
			if p.ErrorCode = code(err); err == nil {
				p.ActiveProducers = l.Producers()
			}
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
}
