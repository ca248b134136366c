package driver

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Of a result that changes the last record of each key is its row, or null when it is gone.
func TestSinkCompacted(t *testing.T) {
	c := cluster(t, map[string]int32{"out": 4})
	wd := newWorld()
	env := wd.env("snk", 0, 1, sink("compacted", "true"), c.ListenAddrs())
	env.Hooks = []spi.Hook{{Name: "key", Elem: env.Elem, Bytes: func(dst []byte, p spi.Pointer) []byte { return append(dst, (*event)(p).User...) }}}
	w, err := Sink{}.OpenWriter(t.Context(), env, nil)
	if err == nil {
		err = errors.Join(w.Start(t.Context()), w.Close())
	}
	if err == nil || !strings.Contains(err.Error(), `topic "out" has cleanup.policy=delete`) {
		t.Errorf("a topic that deletes old records is taken: %v", err)
	}
	setTopic(t, client(t, c.ListenAddrs()), "out", "cleanup.policy", "compact")
	w, committer := openWriter(t, env, nil), openCommitter(t, env)
	b := batchOf(event{ID: 1, User: "ann"}, event{ID: 2, User: "bob"}, event{ID: 3, User: "ann"}, event{ID: 2, User: "bob"})
	b.Head().SetChange(2, dataflow.UpdateAfter)
	b.Head().SetChange(3, dataflow.Delete)
	if n, err := w.Write(b, 0); n != 4 || err != nil {
		t.Fatal(n, err)
	}
	commit(t, committer, 1, handles(0, 1, prepare(t, w, 1)))
	_, recs := visible(t, c.ListenAddrs(), true)
	last := map[string]string{}
	for _, r := range recs {
		last[string(r.Key)] = string(r.Value)
	}
	if len(recs) != 4 || !strings.Contains(last["ann"], "3") || last["bob"] != "" {
		t.Errorf("%d records, of which the last are %q", len(recs), last)
	}
	if _, err := w.Write(batchOf(event{ID: 9}), 0); err == nil || !strings.Contains(err.Error(), "its key is empty, and a compacted topic has no records without one") {
		t.Errorf("got %v", err)
	}
}

// When the brokers have refused a batch for a compacted topic, the next attempt makes bad records of the rows without a key.
func TestKeylessRowInCompactedTopic(t *testing.T) {
	c := cluster(t, map[string]int32{"out": 1})
	setTopic(t, client(t, c.ListenAddrs()), "out", "cleanup.policy", "compact")
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		topic := req.(*kmsg.ProduceRequest).Topics[0]
		partition := kmsg.NewProduceResponseTopicPartition()
		partition.ErrorCode = kerr.InvalidRecord.Code
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{partition}}}
		return resp, nil, true
	})
	wd, s := newWorld(), Sink{Producers: new(Producers)}
	env := wd.env("snk", 0, 1, sink(spi.BadRecordsOption, string(spi.BadRoute)), c.ListenAddrs())
	env.Hooks = []spi.Hook{{Name: "key", Elem: env.Elem, Bytes: func(dst []byte, p spi.Pointer) []byte { return append(dst, (*event)(p).User...) }}}
	var letters []spi.Rejected
	env.DeadLetter = func(r spi.Rejected, _ int64) { letters = append(letters, r) }
	for attempt := range 2 {
		w, err := s.OpenWriter(t.Context(), env, nil)
		if err == nil {
			err = w.Start(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		write(t, wd, w, event{ID: 1, User: "ann"}, event{ID: 2})
		if _, err := prepareErr(w, 1); (err == nil) != (attempt == 1) || len(letters) != attempt {
			t.Errorf("attempt %d: %v, with the dead letters %v", attempt, err, letters)
		}
		w.Close()
	}
}
