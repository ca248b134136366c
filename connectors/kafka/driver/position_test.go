package driver

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A topic that was deleted and made anew stops the job. With auto.offset.reset it is read from its start, wherever the
// former one was read to. A position that does not name its topic goes on at its offset, and adopts the topic.
func TestTopicMadeAnew(t *testing.T) {
	for _, tt := range []struct {
		name    string
		options []string
		old     bool // the position is one of a released version
		from    int
	}{
		{"unbounded", []string{"auto.offset.reset", "earliest"}, false, 100},
		{"unbounded, whatever the start says", []string{"start", "latest", "auto.offset.reset", "latest"}, false, 100},
		{"bounded", []string{"end", "latest", "auto.offset.reset", "earliest"}, false, 100},
		{"of a released version", nil, true, 110},
	} {
		t.Run(tt.name, func(t *testing.T) {
			everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
				topic, cl := unique("anew"), client(t, brokers)
				makeTopic(t, cl, topic, 2)
				produce(t, cl, append(events(topic, 0, 0, 10), events(topic, 1, 50, 10)...)...)
				w := newWorld()
				first := []string{"topics", topic}
				if slices.Contains(tt.options, "end") {
					first = append(first, "end", "latest")
				}
				r := open(t, w.env("src", 0, 1, source(first...), brokers), nil)
				drain[event](t, r, w, 20)
				at := r.Snapshot()
				if tt.old {
					at = []dataflow.SplitState{{Split: topic + "/0", Position: []byte(`{"next":10}`)}, {Split: topic + "/1", Position: []byte(`{"next":10}`)}}
				}
				r.Close()

				if _, err := kadm.NewClient(cl).DeleteTopic(context.Background(), topic); err != nil {
					t.Fatal(err)
				}
				cl = client(t, brokers)
				makeTopic(t, cl, topic, 2)
				produce(t, cl, append(events(topic, 0, 100, 25), events(topic, 1, 200, 10)...)...)
				want := upTo(tt.from, 125)
				if !tt.old {
					want = append(want, upTo(200, 210)...)
				}
				if !tt.old {
					_, err := Source{}.Open(t.Context(), newWorld().env("src", 0, 1, source(first...), brokers), at, nil)
					if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), topic+`" was deleted and created again`) {
						t.Errorf("by default, the restore gives %v", err)
					}
				}
				w = newWorld()
				env, told := w.env("src", 0, 1, source(append([]string{"topics", topic}, tt.options...)...), brokers), []string{}
				env.Note = func(text string) { told = append(told, text) }
				r = open(t, env, at)
				if said := len(told) > 0 && strings.Contains(told[0], `"`+topic+`" was deleted and made anew`); said == tt.old {
					t.Errorf("the restore says %q", told)
				}
				got, _ := drain[event](t, r, w, len(want))
				if !slices.Equal(ids(got), want) {
					t.Errorf("got %v", ids(got))
				}
				if slices.Contains(tt.options, "end") != r.Ended() {
					t.Errorf("Ended = %v", r.Ended())
				}
				if p, err := positionOf(r.Snapshot()[0]); err != nil || p.Topic == nil {
					t.Errorf("the position %+v names no topic: %v", p, err)
				}
			})
		})
	}
}

// A subtask without a partition of the old topic fetches nothing, and must not take up one of the new topic.
func TestDiscoveryNoticesAnotherTopic(t *testing.T) {
	c := cluster(t, map[string]int32{"in": 1})
	index := 0
	if spi.OwnsSplit("in", 0, index, 2) {
		index = 1
	}
	r := open(t, newWorld().env("src", index, 2, source("discovery_interval", "0s"), c.ListenAddrs()), nil)
	if err := errors.Join(c.DeleteTopic("in"), c.CreateTopic("in", 2, nil), r.(*reader).findPartitions()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := r.Poll(new(rows[event]), 1, nil); err == nil || len(r.Snapshot()) > 0 {
		t.Errorf("the reader goes on at %s: %v", r.Snapshot(), err)
	}
}

// What a log has after it was cut back can come with the news of that: it is not handed out.
func TestNothingFollowsALoss(t *testing.T) {
	c := cluster(t, map[string]int32{"in": 1})
	w := newWorld()
	r := open(t, w.env("src", 0, 1, source(), c.ListenAddrs()), nil)
	again := kgo.FetchPartition{Partition: 0, Records: []*kgo.Record{{Topic: "in", Value: []byte(`{"id":6}`), Offset: 6}}}
	loss := kgo.FetchPartition{Partition: 0, Err: &kgo.ErrDataLoss{Topic: "in", ConsumedTo: 10, ResetTo: 6}}
	r.(*reader).take(kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "in", Partitions: []kgo.FetchPartition{again}}}}, {Topics: []kgo.FetchTopic{{Topic: "in", Partitions: []kgo.FetchPartition{loss}}}}})
	var b rows[event]
	if _, n, err := r.Poll(&b, 10, new([]spi.Rejected)); err == nil || n > 0 {
		t.Errorf("%d records are handed out, %v", n, err)
	}
}

// Records that were read and then lost with a leader are noticed, although others have
// their offsets now.
func TestLogCutBack(t *testing.T) {
	c := cluster(t, map[string]int32{"in": 1})
	cl := client(t, c.ListenAddrs())
	produce(t, cl, events("in", 0, 0, 10)...)
	w := newWorld()
	r := open(t, w.env("src", 0, 1, source(), c.ListenAddrs()), nil)
	drain[event](t, r, w, 10)
	at := r.Snapshot()
	c.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
		rt.Topic = "in"
		rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
		rp.EndOffset = 6
		rt.Partitions = append(rt.Partitions, rp)
		resp.Topics = append(resp.Topics, rt)
		return resp, nil, true
	})
	read := func(options ...string) ([]event, error) {
		w := newWorld()
		r := open(t, w.env("src", 0, 1, source(options...), c.ListenAddrs()), at)
		var b rows[event]
		for b.Len() < 4 {
			if _, n, err := r.Poll(&b, 100, new([]spi.Rejected)); err != nil {
				return nil, err
			} else if n == 0 {
				w.await(t)
			}
		}
		return b.values, nil
	}
	const want = `kafka source: topic "in" partition 0 was cut back from offset 10 to 6: records already read are gone from the log: set auto.offset.reset to earliest or latest to go on from there`
	if _, err := read(); err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
	if got, err := read("auto.offset.reset", "earliest"); err != nil || !slices.Equal(ids(got), upTo(6, 10)) {
		t.Errorf("got %v, %v", got, err)
	}
}
