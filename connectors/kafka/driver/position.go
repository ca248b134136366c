package driver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A topicID tells a topic from a former one of the same name; zero: the brokers do
// not say.
type topicID = uuid.UUID

// isAnother reports whether two ids are known to be those of different topics.
func isAnother(was, now topicID) bool { return was != now && was != topicID{} && now != topicID{} }

// errRecreated stops a job, whose state has the records of a topic that is gone, and may lack its last ones.
func errRecreated(topic string) error {
	return fmt.Errorf("kafka source: topic %q was deleted and created again since the job read it: "+
		"to compute the job's tables from the new topic alone, run weir rebuild TABLE... --lose-history TABLE,...; "+
		"to keep their rows and add the new topic's, set auto.offset.reset to earliest: %w", topic, spi.ErrStop)
}

// A split is one partition and how far it was handed out. next and leader belong to
// the turn once the reader has started.
type split struct {
	id        string
	topic     string
	made      topicID
	partition int32
	next      int64  // offset after the last record handed out
	first     *int64 // offset at which the source began to read; nil if an older version began
	leader    int32  // leader epoch of that record; -1: unknown
	end       int64  // exclusive; -1: unbounded
	begun     bool   // next is that of a checkpoint
	high      int64  // guarded by reader.mu: end of the partition as of the last fetch; -1 unknown

	repeats  *repetition // nil unless the reader has started for a partial rebuild
	times    timeOrder
	count    recordCount
	replaces bool   // records of a deleted topic with the same name were read before
	deleted  uint32 // the keySum of the record before next if it is Debezium's delete event, or 0: see tombstones.go

	// Guarded by reader.mu: see supply.go.
	top    int64         // end of the partition, whoever may read up to there; -1 unknown
	goal   *int64        // top, when PastBacklog first knew it
	barren int64         // nothing is left to read before it
	stood  int64         // next, when the split was last seen to move,
	since  time.Duration // which was then
	queued int           // guarded by reader.mu: chunks that were not handed out whole
	held   bool          // left unread: see hold.go
	parked []chunk       // its chunks meanwhile

	// Guarded by reader.mu: see archive_read.go.
	fetched   int64 // offset after the last record that was queued
	replaying bool  // it is fed from the archive, and not by the client
}

func newSplit(topic string, partition int, made topicID) *split {
	return &split{id: splitID(topic, int32(partition)), topic: topic, made: made, partition: int32(partition), leader: -1, end: -1, high: -1, top: -1}
}

func (s *split) ended() bool { return s.end >= 0 && s.next >= s.end }

// position is how a split's state is stored. An offset says nothing alone: the topic
// may have been made anew, or lost its newest records with a leader, and have others
// there now.
type position struct {
	Next   int64    `json:"next"`
	End    *int64   `json:"end,omitempty"`
	Topic  *topicID `json:"topic,omitempty"`  // nil in positions of before
	Leader *int32   `json:"leader,omitempty"` // leader epoch of the record before Next
	First  *int64   `json:"first,omitempty"`  // see split.first

	Repeats  *repetition `json:"repeats,omitempty"` // nil once Next has passed it
	Times    timeOrder   `json:"times,omitzero"`
	Replaces bool        `json:"replaces,omitempty"` // see split.replaces
	Deleted  uint32      `json:"deleted,omitempty"`  // see split.deleted

	Count *recordCount `json:"count,omitempty"` // nil in positions of 0.5.0 and earlier
}

func (s *split) state() dataflow.SplitState {
	p := position{Next: s.next, First: s.first, Times: s.times, Replaces: s.replaces, Deleted: s.deleted, Count: &s.count}
	if s.end >= 0 {
		p.End = &s.end
	}
	if s.made != (topicID{}) {
		p.Topic = &s.made
	}
	if s.repeats != nil && s.next < s.repeats.Before {
		p.Repeats = s.repeats
	}
	if s.leader >= 0 {
		p.Leader = &s.leader
	}
	b, _ := json.Marshal(p) // of plain fields: cannot fail
	return dataflow.SplitState{Split: s.id, Position: b}
}

// positionOf reads what state wrote.
func positionOf(st dataflow.SplitState) (position, error) {
	var p position
	err := json.Unmarshal(st.Position, &p)
	if err != nil || p.Next < 0 {
		return p, fmt.Errorf("kafka source: restored state of split %q is damaged: %q", st.Split, st.Position)
	}
	return p, nil
}

// restore makes splits of the states that this subtask owns and that the declaration
// still names. A topic that was deleted and created again stops the job, unless auto.offset.reset accepts the loss of
// records. anew are those topics then: none of their records was read, so their positions are void.
func (r *reader) restore(states []dataflow.SplitState, topics map[string]topicInfo) (out []*split, anew map[string]topicInfo, err error) {
	anew = map[string]topicInfo{}
	for _, st := range states {
		topic, partition, ok := parseSplit(st.Split)
		p, err := positionOf(st)
		if err == nil && !ok {
			err = fmt.Errorf("kafka source: restored state names the split %q: want topic/partition", st.Split)
		}
		if err != nil {
			return nil, nil, err
		}
		now, named := topics[topic]
		mine := spi.OwnsSplit(topic, int(partition), r.env.Index, r.env.Parallelism)
		switch {
		case !named && !r.cfg.reads(topic):
			if mine {
				r.env.Log.Warn("kafka source: a restored split is no longer read", "split", st.Split, "next", p.Next)
			}
		case p.Topic != nil && isAnother(*p.Topic, now.id):
			if r.cfg.reset == "none" {
				return nil, nil, errRecreated(topic)
			}
			now.replaces = anew[topic].replaces || p.Replaces || p.Next > valueOr(p.First, 0)
			anew[topic] = now
			if mine {
				r.env.Log.Warn("kafka source: the topic was deleted and made anew since the checkpoint: it is read from its start", "split", st.Split, "read_before", p.Next, "was", *p.Topic, "is", now.id)
				if r.env.Note != nil {
					r.env.Note(fmt.Sprintf("topic %q was deleted and made anew since the checkpoint (it was %v and is %v): it is read from its start", topic, *p.Topic, now.id))
				}
			}
		case !mine:
		case int(partition) >= now.partitions:
			return nil, nil, fmt.Errorf("kafka source: partition %d of topic %q is gone: the topic has %d; it was deleted or made anew since the checkpoint", partition, topic, now.partitions)
		default:
			s := newSplit(topic, int(partition), now.id)
			s.next, s.first, s.repeats, s.begun = p.Next, p.First, p.Repeats, true
			s.times, s.replaces, s.deleted = p.Times, p.Replaces, p.Deleted
			s.count = *cmp.Or(p.Count, &recordCount{From: p.Next})
			if p.End != nil && r.cfg.bounded() {
				s.end = *p.End
			}
			if p.Leader != nil {
				s.leader = *p.Leader
			}
			out = append(out, s)
		}
	}
	return out, anew, nil
}

func (c *sourceConfig) reads(topic string) bool {
	if c.pattern != nil {
		return c.pattern.MatchString(topic)
	}
	return slices.Contains(c.topics, topic)
}
