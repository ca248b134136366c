package driver

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Group offsets that the brokers have dropped come back without a checkpoint, at the last complete one.
func TestIdleSourceKeepsGroupOffsets(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		topic, cl, wd, now := unique("idle"), client(t, brokers), newWorld(), clock.NewFake(time.Unix(0, 0))
		makeTopic(t, cl, topic, 1)
		produce(t, cl, events(topic, 0, 0, 3)...)
		env := wd.env(topic, 0, 1, source("topics", topic, "discovery_interval", "0s"), brokers)
		stop := batchtest.Walk(t, now) // for the retries of Open
		opened, err := Source{Clock: now}.Open(t.Context(), env, nil, nil)
		stop()
		if err != nil {
			t.Fatal(err)
		}
		defer opened.Close()
		r := opened.(*reader)
		drain[event](t, r, wd, 3)
		r.Completed(1, r.Snapshot())
		produce(t, cl, events(topic, 0, 3, 1)...)
		drain[event](t, r, wd, 1)
		admin := kadm.NewClient(cl)
		stored := func() bool {
			if err := now.AwaitPending(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
			offsets, _ := admin.FetchOffsets(t.Context(), r.cfg.group) // it fails without the group
			o, _ := offsets.Lookup(topic, 0)
			return o.At == 3
		}
		await := func() {
			for try := 0; !stored(); try++ { // a new broker may not have its coordinator yet
				if try == 20 {
					t.Fatal("the group does not have the offset of the checkpoint")
				}
				now.Advance(storeAgain)
			}
		}
		await()
		if _, err := admin.DeleteGroup(t.Context(), r.cfg.group); err != nil || stored() {
			t.Fatalf("the group still has its offset: %v", err)
		}
		await()
		if r.NeedsCheckpoint() {
			t.Error("the source needs a checkpoint")
		}
	})
}

// No transaction is open after a commit, even before Finished, nor after an epoch whose rows were all refused.
// The producer of such an epoch is replaced before its id expires.
func TestIdleSinkHoldsNoTransaction(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		topic, cl, wd := unique("idle"), client(t, brokers), newWorld()
		makeTopic(t, cl, topic, 1)
		env := wd.env("snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic, "bad_records", "drop"), brokers)
		w, cm := openWriter(t, env, nil).(*writer), openCommitter(t, env)
		wantOpen := func(when string, want int) {
			t.Helper()
			all, err := kadm.NewClient(cl).ListTransactions(t.Context(), nil, []string{"Ongoing"})
			own := slices.DeleteFunc(all.TransactionalIDs(), func(id string) bool { return !strings.HasPrefix(id, topic) })
			if err != nil || len(own) != want {
				t.Errorf("%s, the transactions %v are open, want %d: %v", when, own, want, err)
			}
		}
		write(t, wd, w, people(0, 5)...)
		prepared := prepare(t, w, 1)
		wantOpen("before the commit", 1)
		commit(t, cm, 1, handles(0, 1, prepared))
		wantOpen("after the commit", 0)
		write(t, wd, w, event{User: strings.Repeat("x", 2<<20)})
		prepare(t, w, 2)
		wantOpen("after a refused row", 0)
		if w.NeedsCheckpoint() || !w.Fences() {
			t.Errorf("needs a checkpoint: %v, fences: %v", w.NeedsCheckpoint(), w.Fences())
		}

		old := w.open.client
		w.open.used -= w.forget
		write(t, wd, w, people(5, 10)...)
		if w.open.client == old {
			t.Error("the expired producer is used")
		}
		commit(t, cm, 3, handles(0, 3, prepare(t, w, 3)))
		settle(t, cl, topic)
		if got, _ := visibleIn(t, brokers, topic, true); !slices.Equal(ids(got), upTo(0, 10)) {
			t.Errorf("visible: %v", ids(got))
		}
	})
}

// A sink survives a broker that has forgotten its producer id. A record that is really lost asks for the checkpoint
// that reports it.
func TestIdleSinkSurvivesExpiredProducerID(t *testing.T) {
	for answer, lost := range map[*kerr.Error]bool{kerr.UnknownProducerID: false, kerr.TopicAuthorizationFailed: true} {
		c, wd := cluster(t, map[string]int32{"out": 1}), newWorld()
		w := openWriter(t, wd.env("snk", 0, 1, sink("guarantee", "at_least_once"), c.ListenAddrs()), nil)
		write(t, wd, w, people(0, 1)...)
		prepare(t, w, 1)
		c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
			topic, resp := r.(*kmsg.ProduceRequest).Topics[0], r.ResponseKind().(*kmsg.ProduceResponse)
			resp.Topics = []kmsg.ProduceResponseTopic{{
				Topic: topic.Topic, TopicID: topic.TopicID,
				Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: answer.Code}},
			}}
			return resp, nil, true
		})
		write(t, wd, w, people(1, 2)...)
		done := make(chan error, 1)
		w.Prepare(2, false, func(_ spi.Prepared, err error) { done <- err })
		err := <-done
		got, _ := visible(t, c.ListenAddrs(), true)
		if err != nil != lost || w.(spi.Idler).NeedsCheckpoint() != lost || slices.Equal(ids(got), upTo(0, 2)) == lost {
			t.Errorf("after %s, the topic has %v: %v", answer.Message, ids(got), err)
		}
	}
}
