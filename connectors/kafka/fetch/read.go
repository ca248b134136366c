package fetch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/clock"
)

// ReadOptions say what Read reads.
type ReadOptions struct {
	Spans         map[int32]Span // by partition
	Follow        bool           // continue beyond the ends of the spans
	NewPartitions bool           // also read the partitions that are added meanwhile
	AfterFetch    func() error   // may be nil
}

// Read calls each for the committed records of some partitions, until their ends, an error of each or the end of ctx.
func (t *Topic) Read(ctx context.Context, o ReadOptions, each func(*kgo.Record) error) error {
	const look = 5 * time.Second // for partitions that are added
	o.Spans = maps.Clone(o.Spans)
	r := &reader{ReadOptions: o, cl: t.cl, topic: t.detail.Topic, each: each}
	r.lead(t.detail)
	for looked := clock.Wall().Monotonic(); ctx.Err() == nil; {
		todo := map[int32][]int32{} // by leader
		for p, s := range r.Spans {
			if r.Follow || s.From < s.To {
				todo[r.leader[p]] = append(todo[r.leader[p]], p)
			}
		}
		if len(todo) == 0 {
			return nil
		}
		moved, err := r.round(ctx, todo)
		if err == nil && r.AfterFetch != nil {
			err = r.AfterFetch()
		}
		if err != nil {
			return err
		}
		if now := clock.Wall().Monotonic(); moved || now-looked > look {
			looked = now
			all, err := t.adm.ListTopics(ctx, r.topic)
			if err == nil && all[r.topic].Err == nil {
				r.lead(all[r.topic])
			} else if errors.Is(all[r.topic].Err, kerr.UnknownTopicOrPartition) {
				return fmt.Errorf("topic %q was deleted", r.topic)
			}
		}
	}
	return ctx.Err()
}

// A reader sends its own fetch requests, so that it also knows its position when a partition ends with transaction
// markers or aborted records. The From of each span is that position.
type reader struct {
	ReadOptions
	cl     *kgo.Client
	topic  string
	each   func(*kgo.Record) error
	leader map[int32]int32
}

func (r *reader) lead(t kadm.TopicDetail) {
	r.leader = map[int32]int32{}
	for _, p := range t.Partitions {
		r.leader[p.Partition] = p.Leader
		if _, known := r.Spans[p.Partition]; !known && r.NewPartitions {
			r.Spans[p.Partition] = Span{}
		}
	}
}

func (r *reader) advance(partition int32, to int64) {
	s := r.Spans[partition]
	r.Spans[partition] = Span{max(s.From, to), s.To}
}

// round asks all leaders once. moved tells that a partition may have another one.
func (r *reader) round(ctx context.Context, todo map[int32][]int32) (moved bool, err error) {
	var wg sync.WaitGroup
	answers := make(chan *kmsg.FetchResponse, len(todo))
	for leader, parts := range todo {
		wg.Go(func() {
			resp, err := r.request(parts).RequestWith(ctx, r.cl.Broker(int(leader)))
			if err != nil {
				resp = nil
			}
			answers <- resp
		})
	}
	wg.Wait()
	close(answers)
	for resp := range answers {
		if resp == nil {
			moved = true
			_ = clock.Sleep(ctx, clock.Wall(), 100*time.Millisecond) // the broker is away; Read notices the end of ctx
			continue
		}
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				again, err := r.take(&t.Partitions[i])
				if err != nil {
					return false, err
				}
				moved = moved || again
			}
		}
	}
	return moved, nil
}

func (r *reader) request(parts []int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.IsolationLevel, req.SessionEpoch = 500, 1, 50<<20, 1, -1
	t := kmsg.NewFetchRequestTopic()
	t.Topic = r.topic
	slices.Sort(parts)
	for _, p := range parts {
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes = p, r.Spans[p].From, 1<<20
		t.Partitions = append(t.Partitions, rp)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// take passes on the records that came of a partition.
func (r *reader) take(p *kmsg.FetchResponseTopicPartition) (again bool, err error) {
	switch err := kerr.ErrorForCode(p.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange): // deleted meanwhile: go on with what is left
		r.advance(p.Partition, max(p.LogStartOffset, r.Spans[p.Partition].From+1))
		return true, nil
	case kerr.IsRetriable(err):
		return true, nil
	case err != nil:
		return false, fmt.Errorf("topic %q partition %d: %w", r.topic, p.Partition, err)
	}
	opts := kgo.ProcessFetchPartitionOpts{Offset: r.Spans[p.Partition].From, IsolationLevel: kgo.ReadCommitted(), Topic: r.topic, Partition: p.Partition}
	got, next := kgo.ProcessFetchPartition(opts, p, kgo.DefaultDecompressor(), nil)
	if got.Err != nil {
		return false, fmt.Errorf("topic %q partition %d: %w", r.topic, p.Partition, got.Err)
	}
	for _, rec := range got.Records {
		if !r.Follow && rec.Offset >= r.Spans[p.Partition].To {
			break
		}
		if err := r.each(rec); err != nil {
			return false, err
		}
	}
	r.advance(p.Partition, next)
	return false, nil
}
