package driver

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
)

// A topic that was compacted for a while has lost records, and neither its offsets nor its settings show that. This file
// finds out by counting. Gaps in the offsets prove nothing, because transactions leave them too.

// A recordCount is the part of a position that counts the records from an offset on, whatever has become of them.
type recordCount struct {
	From    int64 `json:"from"`
	Records int64 `json:"records"`
}

func (c *recordCount) add(rec *kgo.Record) {
	if rec.Offset >= c.From && !rec.Attrs.IsControl() {
		c.Records++
	}
}

// Counts implements spec.Counter.
func (Source) Counts(read []dataflow.SplitState) (spec.Counts, error) {
	counts := spec.Counts{}
	for _, st := range read {
		p, err := positionOf(st)
		if err != nil {
			return nil, err
		}
		if p.Count != nil && p.Count.Records > 0 {
			counts[st.Split] = spec.Count{From: p.Count.From, Next: p.Next, Records: p.Count.Records}
		}
	}
	return counts, nil
}

// startCounting begins the count of a new split. A replay counts the same range as the earlier reader.
func (c *sourceConfig) startCounting(s *split, start int64) error {
	s.count = recordCount{From: start}
	want, ok := c.expected[s.id]
	if !ok {
		return nil
	}
	if s.count.From = want.From; start >= want.Next { // it would never pass that offset
		return &finalError{fmt.Errorf("kafka source: %w", want.Check(s.id, 0))}
	}
	return nil
}

// dueCount returns what a split must have read before it passes an offset. That is beyond all offsets if there is no
// such count.
func (c *sourceConfig) dueCount(s *split) spec.Count {
	if want, ok := c.expected[s.id]; ok && s.next < want.Next && s.count.From == want.From {
		return want
	}
	return noCount
}

var noCount = spec.Count{Next: math.MaxInt64}

// What a plan may spend on samples. The replay itself finds what they miss.
const (
	sampleBytes  = 256 << 10
	sampleWithin = 2 * time.Second
)

// lostInSamples describes records that were read and are missing from the first fetch of a partition, or returns "".
// Compaction begins with the oldest records, so a plan mostly knows of a loss before the rebuild starts.
func (a *asker) lostInSamples(counts spec.Counts, topics map[string]topicInfo) string {
	ctx, cancel := context.WithTimeout(a.ctx, sampleWithin)
	defer cancel()
	level := kgo.ReadUncommitted()
	if a.r.cfg.committed {
		level = kgo.ReadCommitted()
	}
	for id, read := range counts {
		topic, partition, _ := parseSplit(id)
		now, stillRead := topics[topic]
		if !stillRead || a.isCompacted(topic) { // lostToCompaction knows whether its archive has the records
			continue
		}
		got, next, err := fetchOnce(ctx, a.r.client, place{topic, now.id, partition, read.From}, level, sampleBytes)
		if err != nil { // as when only the archive has the offset
			continue
		}
		most := max(0, read.Next-next) // each offset behind the sample may have a record
		for _, rec := range got.Records {
			if rec.Offset < read.Next && !rec.Attrs.IsControl() {
				most++
			}
		}
		if most < read.Records {
			return fmt.Sprintf("the records that compaction has removed from the topic %q", topic)
		}
	}
	return ""
}
