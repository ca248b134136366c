package broker

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/broker/journal"
	"github.com/weirstream/weir/broker/txn"
)

// An offset is how far a group has read a partition.
type offset struct {
	Offset      int64   `json:"o"`
	LeaderEpoch int32   `json:"e"`
	Metadata    *string `json:"m,omitempty"`
	Time        int64   `json:"t"` // of the commit, in milliseconds
}

// offsetsKey is followed by group, topic and partition, apart by a byte that no topic
// has; a group's name may hold it, so it is cut from the right.
const offsetsKey, keySeparator = "offset/", "\x00"

func offsetKey(group string, p txn.Partition) string {
	return fmt.Sprint(offsetsKey, group, keySeparator, p.Topic, keySeparator, p.Partition)
}

func (b *Broker) loadOffsets() error {
	for key, v := range b.journal.All(offsetsKey) {
		var p txn.Partition
		at := strings.LastIndex(key, keySeparator)
		if _, err := fmt.Sscan(key[at+1:], &p.Partition); err != nil {
			return err
		}
		group, topic := key[:strings.LastIndex(key[:at], keySeparator)], key[strings.LastIndex(key[:at], keySeparator)+1:at]
		p.Topic = topic
		var o offset
		if err := unmarshal(v, &o); err != nil {
			return err
		}
		b.groupOf(group).offsets[p] = o
	}
	return nil
}

// commit stores offsets, whose changes it returns for the journal. The caller holds mu.
func (g *group) commit(offsets []txn.Offset, now int64) (changes []journal.Change) {
	for _, o := range offsets {
		kept := offset{o.Offset, o.LeaderEpoch, o.Metadata, now}
		g.offsets[o.Partition] = kept
		changes = append(changes, journal.Set(offsetKey(g.name, o.Partition), kept))
	}
	return changes
}

// pend notes that an open transaction holds an offset.
func (g *group) pend(id string, parts ...txn.Partition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pending[id] == nil {
		g.pending[id] = map[txn.Partition]bool{}
	}
	for _, p := range parts {
		g.pending[id][p] = true
	}
}

// settle ends that; offsets are what the transaction committed.
func (g *group) settle(id string, offsets []txn.Offset, now int64) []journal.Change {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.pending, id)
	return g.commit(offsets, now)
}

// drop deletes the offsets that are chosen.
func (g *group) drop(which func(txn.Partition, offset) bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	var changes []journal.Change
	for p, o := range g.offsets {
		if which(p, o) {
			changes = append(changes, journal.Delete(offsetKey(g.name, p)))
		}
	}
	if err := g.journal.Write(changes...); err != nil {
		return err
	}
	maps.DeleteFunc(g.offsets, which)
	return nil
}

func (g *group) forgetTopic(name string) error {
	return g.drop(func(p txn.Partition, _ offset) bool { return p.Topic == name })
}

// forgetBefore drops offsets that were committed before a time, if nobody uses the group.
func (g *group) forgetBefore(time int64) error {
	g.mu.Lock()
	used := len(g.members) > 0
	g.mu.Unlock()
	if used {
		return nil
	}
	return g.drop(func(_ txn.Partition, o offset) bool { return o.Time < time })
}

// mayCommit tells whether offsets may be stored by who asks: a member, or somebody
// outside while there are none.
func (g *group) mayCommit(id string, instance *string, generation int32) error {
	if generation < 0 && id == "" && len(g.members) == 0 {
		return nil
	}
	m, err := g.check(id, instance, generation)
	if err != nil {
		return err
	}
	if g.phase == groupAssigning {
		return kerr.RebalanceInProgress
	}
	m.expires = g.clock.Monotonic() + m.Session
	return nil
}

func (c *call) commitOffsets(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) func() {
	g := c.groupOf(req.Group)
	generation := req.Generation
	if req.Version == 0 {
		generation = -1
	}
	g.mu.Lock()
	err := g.mayCommit(req.MemberID, req.InstanceID, generation)
	var good []txn.Offset
	for _, rt := range req.Topics {
		r := kmsg.NewOffsetCommitResponseTopic()
		r.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			p := kmsg.NewOffsetCommitResponseTopicPartition()
			p.Partition = rp.Partition
			_, missing := c.topic(rt.Topic).log(rp.Partition)
			switch {
			case err != nil:
				p.ErrorCode = code(err)
			case missing != nil:
				p.ErrorCode = code(missing)
			default:
				good = append(good, txn.Offset{Partition: txn.Partition{Topic: rt.Topic, Partition: rp.Partition}, Offset: rp.Offset, LeaderEpoch: rp.LeaderEpoch, Metadata: rp.Metadata})
			}
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
	err = c.journal.Write(g.commit(good, c.now())...)
	g.mu.Unlock()
	return func() {
		if err == nil && len(good) > 0 {
			err = c.journal.Sync()
		}
		if err == nil {
			return
		}
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				resp.Topics[i].Partitions[j].ErrorCode = code(err)
			}
		}
	}
}

func (c *call) txnOffsetCommit(req *kmsg.TxnOffsetCommitRequest, resp *kmsg.TxnOffsetCommitResponse) func() {
	var offsets []txn.Offset
	var parts []txn.Partition
	for _, rt := range req.Topics {
		r := kmsg.NewTxnOffsetCommitResponseTopic()
		r.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			p := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			p.Partition = rp.Partition
			if _, err := c.topic(rt.Topic).log(rp.Partition); err != nil {
				p.ErrorCode = code(err)
			} else {
				part := txn.Partition{Topic: rt.Topic, Partition: rp.Partition}
				parts = append(parts, part)
				offsets = append(offsets, txn.Offset{Group: req.Group, Partition: part, Offset: rp.Offset, LeaderEpoch: rp.LeaderEpoch, Metadata: rp.Metadata})
			}
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
	err := c.stage(req, offsets, parts)
	return func() {
		if err == nil {
			err = c.journal.Sync()
		}
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				if p := &resp.Topics[i].Partitions[j]; p.ErrorCode == 0 {
					p.ErrorCode = fenced(err, req.Version, 2)
				}
			}
		}
	}
}

// stage makes offsets part of a transaction. Version 5 begins it where that is needed.
func (c *call) stage(req *kmsg.TxnOffsetCommitRequest, offsets []txn.Offset, parts []txn.Partition) error {
	g := c.groupOf(req.Group)
	return c.owned(req.TransactionalID, txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, func(t *transaction) error {
		if req.MemberID != "" || req.Generation >= 0 {
			g.mu.Lock()
			err := g.mayCommit(req.MemberID, req.InstanceID, req.Generation)
			g.mu.Unlock()
			if err != nil {
				return err
			}
		}
		if req.Version < 5 && (t.Phase != txn.Ongoing || !slices.Contains(t.Groups, req.Group)) {
			return kerr.InvalidTxnState
		}
		t.AddGroup(c.now(), req.Group)
		t.Stage(offsets...)
		g.pend(t.id, parts...)
		return nil
	})
}

func (c *call) fetchOffsets(req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) {
	if req.Version < 8 {
		var topics []kmsg.OffsetFetchRequestGroupTopic
		for _, rt := range req.Topics {
			topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: rt.Topic, Partitions: rt.Partitions})
		}
		for _, t := range c.offsetsOf(req.Group, topics, req.Topics == nil, req.RequireStable) {
			r := kmsg.NewOffsetFetchResponseTopic()
			r.Topic = t.Topic
			for _, p := range t.Partitions {
				o := kmsg.NewOffsetFetchResponseTopicPartition()
				o.Partition, o.Offset, o.LeaderEpoch, o.Metadata, o.ErrorCode = p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode
				r.Partitions = append(r.Partitions, o)
			}
			resp.Topics = append(resp.Topics, r)
		}
		return
	}
	for _, rg := range req.Groups {
		g := kmsg.NewOffsetFetchResponseGroup()
		g.Group = rg.Group
		g.Topics = c.offsetsOf(rg.Group, rg.Topics, rg.Topics == nil, req.RequireStable)
		resp.Groups = append(resp.Groups, g)
	}
}

// offsetsOf lists what a group has read, of all topics if all is set. stable refuses
// what an open transaction may change.
func (c *call) offsetsOf(name string, topics []kmsg.OffsetFetchRequestGroupTopic, all, stable bool) (out []kmsg.OffsetFetchResponseGroupTopic) {
	g := c.groupOf(name)
	g.mu.Lock()
	defer g.mu.Unlock()
	if all {
		topics = nil
		byTopic := map[string][]int32{}
		for p := range g.offsets {
			byTopic[p.Topic] = append(byTopic[p.Topic], p.Partition)
		}
		for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
			topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: topic, Partitions: slices.Sorted(slices.Values(byTopic[topic]))})
		}
	}
	for _, rt := range topics {
		r := kmsg.NewOffsetFetchResponseGroupTopic()
		r.Topic = rt.Topic
		for _, n := range rt.Partitions {
			part := txn.Partition{Topic: rt.Topic, Partition: n}
			p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = n, -1, -1, kmsg.StringPtr("")
			if o, ok := g.offsets[part]; ok {
				p.Offset, p.LeaderEpoch = o.Offset, o.LeaderEpoch
				if o.Metadata != nil {
					p.Metadata = o.Metadata
				}
			}
			for _, parts := range g.pending {
				if stable && parts[part] {
					p.ErrorCode, p.Offset = kerr.UnstableOffsetCommit.Code, -1
				}
			}
			r.Partitions = append(r.Partitions, p)
		}
		out = append(out, r)
	}
	return out
}

func (c *call) deleteOffsets(req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse) {
	g := c.findGroup(req.Group)
	if g == nil {
		resp.ErrorCode = kerr.GroupIDNotFound.Code
		return
	}
	chosen := map[txn.Partition]bool{}
	for _, rt := range req.Topics {
		r := kmsg.NewOffsetDeleteResponseTopic()
		r.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			chosen[txn.Partition{Topic: rt.Topic, Partition: rp.Partition}] = true
			p := kmsg.NewOffsetDeleteResponseTopicPartition()
			p.Partition = rp.Partition
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
	g.mu.Lock()
	used := len(g.members) > 0
	g.mu.Unlock()
	if used {
		resp.ErrorCode = kerr.GroupSubscribedToTopic.Code
		return
	}
	err := g.drop(func(p txn.Partition, _ offset) bool { return chosen[p] })
	if err == nil {
		err = c.journal.Sync()
	}
	resp.ErrorCode = code(err)
}
