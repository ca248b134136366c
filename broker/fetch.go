package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/broker/partition"
)

// readCommitted is the isolation level of clients that see no open or aborted transaction.
const readCommitted = 1

// A wanted is one partition of a Fetch.
type wanted struct {
	*kmsg.FetchRequestTopicPartition
	log *partition.Log
	err error
}

func (c *call) fetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) func() {
	if req.SessionID != 0 && req.SessionEpoch > 0 {
		resp.ErrorCode = kerr.FetchSessionIDNotFound.Code // this broker gives none: clients then ask in full
		return nil
	}
	topics := make([][]wanted, len(req.Topics))
	for i, rt := range req.Topics {
		name := &rt.Topic
		if req.Version >= 13 {
			name = nil
		}
		t, err := c.topicOf(name, rt.TopicID)
		for j := range rt.Partitions {
			w := wanted{FetchRequestTopicPartition: &req.Topics[i].Partitions[j], err: err}
			if err == nil {
				w.log, w.err = t.log(w.Partition)
			}
			topics[i] = append(topics[i], w)
		}
	}
	return func() { c.poll(topics, req, resp) }
}

// poll answers when there is as much as the client wants, or its time is over.
func (c *call) poll(topics [][]wanted, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	if c.collect(topics, req, resp) {
		return
	}
	more := make(chan struct{}, 1)
	for _, t := range topics {
		for _, w := range t {
			w.log.Watch(more) // none is nil: collect would have answered
			defer w.log.Unwatch(more)
		}
	}
	timer := c.clock.NewTimer(time.Duration(req.MaxWaitMillis) * time.Millisecond)
	defer timer.Stop()
	for !c.collect(topics, req, resp) {
		select {
		case <-more:
		case <-timer.C():
			c.collect(topics, req, resp)
			return
		case <-c.gone:
			return
		case <-c.closing:
			return
		}
	}
}

// collect fills the response and reports whether it is worth sending at once.
func (c *call) collect(topics [][]wanted, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) (enough bool) {
	resp.Topics = resp.Topics[:0]
	n, left := 0, int(req.MaxBytes)
	for i, rt := range req.Topics {
		r := kmsg.NewFetchResponseTopic()
		r.Topic, r.TopicID = rt.Topic, rt.TopicID
		for _, w := range topics[i] {
			p := kmsg.NewFetchResponseTopicPartition()
			p.Partition = w.Partition
			if w.err == nil {
				var s partition.Span
				s, w.err = w.log.Read(w.FetchOffset, min(left, int(w.PartitionMaxBytes)), req.IsolationLevel == readCommitted, n == 0)
				p.HighWatermark, p.LastStableOffset, p.LogStartOffset = s.End, s.Stable, s.Start
				p.AbortedTransactions, p.RecordBatches = s.Aborted, s.Batches
				n, left = n+len(s.Batches), max(left-len(s.Batches), 0)
			}
			if w.err != nil {
				enough = true
				p.ErrorCode, p.HighWatermark = code(w.err), -1
			}
			if p.RecordBatches == nil {
				p.RecordBatches = []byte{}
			}
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
	return enough || n >= int(req.MinBytes) || len(topics) == 0 || req.MaxWaitMillis <= 0
}

func (c *call) listOffsets(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	for _, rt := range req.Topics {
		t, err := c.topicOf(&rt.Topic, topicID{})
		r := kmsg.NewListOffsetsResponseTopic()
		r.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.Offset, p.Timestamp = rp.Partition, -1, -1
			fault := err
			var l *partition.Log
			if fault == nil {
				l, fault = t.log(rp.Partition)
			}
			if fault == nil {
				var s partition.Stamp
				if s, fault = offsetAt(l, rp.Timestamp, req.IsolationLevel == readCommitted); s.Offset >= 0 {
					p.Offset, p.Timestamp, p.LeaderEpoch = s.Offset, s.Time, 0
				}
			}
			p.ErrorCode = code(fault)
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
}

// offsetAt answers one question of ListOffsets: a time, or one of the names that
// negative numbers are.
func offsetAt(l *partition.Log, at int64, committed bool) (partition.Stamp, error) {
	const latest, earliest, newest, earliestLocal, latestTiered = -1, -2, -3, -4, -5
	b := l.Bounds()
	end := b.End
	if committed {
		end = b.Stable
	}
	switch at {
	case latest:
		return partition.Stamp{Offset: end, Time: -1}, nil
	case earliest, earliestLocal:
		return partition.Stamp{Offset: b.Start, Time: -1}, nil
	case latestTiered:
		return partition.Stamp{Offset: -1, Time: -1}, nil
	case newest:
		return l.Newest(end)
	}
	if at < 0 {
		return partition.Stamp{Offset: -1, Time: -1}, kerr.UnsupportedVersion
	}
	return l.After(at, end)
}

// offsetForLeaderEpoch answers that nothing was ever taken back.
func (c *call) offsetForLeaderEpoch(req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
	for _, rt := range req.Topics {
		t, err := c.topicOf(&rt.Topic, topicID{})
		r := kmsg.NewOffsetForLeaderEpochResponseTopic()
		r.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = rp.Partition, -1, -1
			fault := err
			if fault == nil {
				var l *partition.Log
				if l, fault = t.log(rp.Partition); fault == nil {
					p.LeaderEpoch, p.EndOffset = 0, l.Bounds().End
				}
			}
			p.ErrorCode = code(fault)
			r.Partitions = append(r.Partitions, p)
		}
		resp.Topics = append(resp.Topics, r)
	}
}
