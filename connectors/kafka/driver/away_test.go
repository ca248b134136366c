package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An away is a sink whose job was away between a checkpoint and its commit for longer than
// the brokers keep a transaction open.
type away struct {
	t       *testing.T
	brokers []string
	topic   string
	env     spi.Env
	wd      *world
	cl      *kgo.Client
	handles []dataflow.CommitHandle
}

// newAway prepares 300 rows over 3 partitions, among those of others, and lets the
// transaction be aborted: by time where the broker does that, by hand where not.
func newAway(t *testing.T, brokers []string, byTime bool) *away {
	a := &away{t: t, brokers: brokers, topic: unique("away"), wd: newWorld(), cl: client(t, brokers)}
	makeTopic(t, a.cl, a.topic, 3)
	a.env = a.wd.env("snk", 0, 1, sink("topic", a.topic, "transactional_id_prefix", a.topic, "commit_markers", "false"), brokers)
	if byTime {
		a.env.Connector.Options["transaction.timeout.ms"] = "1000"
	}
	produce(t, a.cl, events(a.topic, 0, 1000, 7)...)
	w := openWriter(t, a.env, nil)
	for i := range 3 {
		write(t, a.wd, w, people(100*i, 100*i+100)...)
		produce(t, a.cl, events(a.topic, int32(i), 2000+10*i, 5)...)
	}
	a.handles = handles(0, 1, prepare(t, w, 1))
	w.Close()
	if byTime {
		settle(t, a.cl, a.topic)
	} else {
		a.abort(a.parsed())
	}
	return a
}

func (a *away) parsed() handle {
	h, err := parseHandle(a.handles[0].Data)
	if err != nil {
		a.t.Fatal(err)
	}
	return h
}

// abort ends a transaction as the time-out does.
func (a *away) abort(h handle) {
	c := openCommitter(a.t, a.env).(*committer)
	if code, err := c.protocols.endTxn(context.Background(), h, false); err != nil || code != nil {
		a.t.Fatal(code, err)
	}
	settle(a.t, a.cl, a.topic)
}

func (a *away) commit() error {
	_, err := openCommitter(a.t, a.env).Commit(context.Background(), 1, a.handles)
	settle(a.t, a.cl, a.topic)
	return err
}

// once fails unless every row is visible once, with the others' records.
func (a *away) once() {
	a.t.Helper()
	got, _ := visibleIn(a.t, a.brokers, a.topic, true)
	want := slices.Concat(upTo(0, 300), upTo(1000, 1007), upTo(2000, 2005), upTo(2010, 2015), upTo(2020, 2025))
	if !slices.Equal(ids(got), want) {
		a.t.Errorf("%d rows are visible, want %d: %v", len(got), len(want), ids(got))
	}
}

// What was prepared is committed although the transaction was aborted meanwhile, once,
// however often the commit is repeated and wherever an earlier one stopped.
func TestAway(t *testing.T) {
	for _, tt := range []struct {
		name string
		play func(a *away)
	}{
		{"committed once", func(a *away) {}},
		{"a try that stopped before its commit", func(a *away) {
			c := openCommitter(a.t, a.env).(*committer)
			next, err := c.prepareAgain(context.Background(), a.parsed(), aborted)
			if err != nil || next.Records != 300 {
				a.t.Fatal(next, err)
			}
		}},
		{"a try that was aborted too", func(a *away) {
			c := openCommitter(a.t, a.env).(*committer)
			next, err := c.prepareAgain(context.Background(), a.parsed(), aborted)
			if err != nil {
				a.t.Fatal(err)
			}
			a.abort(*next)
		}},
		{"a try whose answer was lost", func(a *away) {
			if err := a.commit(); err != nil {
				a.t.Fatal(err)
			}
		}},
		{"a late try beside a new one", func(a *away) {
			late := openCommitter(a.t, a.env).(*committer)
			next, err := late.prepareAgain(context.Background(), a.parsed(), aborted)
			if err != nil {
				a.t.Fatal(err)
			}
			if err := a.commit(); err != nil {
				a.t.Fatal(err)
			}
			if err := late.note(context.Background(), *next); err != nil { // as if it had been slow
				a.t.Fatal(err)
			}
			if code, err := late.protocols.endTxn(context.Background(), *next, true); !errors.Is(code, kerr.ProducerFenced) && !errors.Is(code, kerr.InvalidTxnState) {
				a.t.Errorf("the late one was answered %v, %v", code, err)
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			everyKafka(t, func(t *testing.T, brokers []string, real bool) {
				a := newAway(t, brokers, real)
				a.env.Connector.Options["transaction.timeout.ms"] = "60000" // of what follows
				tt.play(a)
				for range 2 {
					if err := a.commit(); err != nil {
						t.Fatal(err)
					}
					a.once()
				}
				if n := a.wd.count("rewritten_records_total"); n != 300 {
					t.Errorf("%d records are counted as written again", n)
				}
				w := openWriter(t, a.env, nil) // the next attempt goes on
				write(t, a.wd, w, event{ID: 5000})
				commit(t, openCommitter(t, a.env), 2, handles(0, 2, prepare(t, w, 2)))
			})
		})
	}
}

// There can be more tries than the topic has partitions, and a late one does not hide the one that was committed.
func TestAwayManyTries(t *testing.T) {
	t.Parallel()
	brokers := realBrokers()
	if brokers == nil {
		fake := cluster(t, nil)
		brokers = fake.ListenAddrs()
		fake.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			topic := req.(*kmsg.OffsetCommitRequest).Topics[0]
			p := topic.Partitions[0].Partition
			if p < 3 {
				return nil, nil, false
			}
			refused := []kmsg.OffsetCommitResponseTopicPartition{{Partition: p, ErrorCode: kerr.UnknownTopicOrPartition.Code}}
			resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
			resp.Topics = []kmsg.OffsetCommitResponseTopic{{Topic: topic.Topic, Partitions: refused}}
			return resp, nil, true
		})
	}
	a := newAway(t, brokers, false)
	c := openCommitter(t, a.env).(*committer)
	late := new(handle)
	for late.Epoch < notesPerBlock {
		var err error
		if late, err = c.prepareAgain(t.Context(), a.parsed(), aborted); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(a.commit(), c.note(t.Context(), *late), a.commit()); err != nil {
		t.Fatal(err)
	}
	a.once()
	for _, suffix := range []string{"~block-0", "~block-1", fmt.Sprint("~note-", late.Epoch)} { // stored names
		if notes, err := c.readNotes(t.Context(), late.ID+suffix); len(notes) != 1 {
			t.Errorf("the group %s has %v, %v", suffix, notes, err)
		}
	}
}

// A commit that succeeded long ago is not repeated, although the coordinator has forgotten
// it and no marker tells.
func TestAwayAfterCommit(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		topic := unique("away")
		makeTopic(t, client(t, brokers), topic, 2)
		wd := newWorld()
		env := wd.env("snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic, "commit_markers", "false"), brokers)
		w := openWriter(t, env, nil)
		write(t, wd, w, people(0, 100)...)
		h := handles(0, 1, prepare(t, w, 1))
		commit(t, openCommitter(t, env), 1, h)
		openWriter(t, env, nil) // initialises the ids anew
		commit(t, openCommitter(t, env), 1, h)
		if got, _ := visibleIn(t, brokers, topic, true); !slices.Equal(ids(got), upTo(0, 100)) || wd.count("rewritten_records_total") != 0 {
			t.Errorf("%d rows are visible, %d were written again", len(got), wd.count("rewritten_records_total"))
		}
	})
}

// Another producer's transaction that is open before ours hides what became of it from
// consumers, not from us.
func TestAwayBehindOpenTransaction(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		topic := unique("behind")
		makeTopic(t, client(t, brokers), topic, 1)
		other := client(t, brokers, kgo.TransactionalID(unique("other")))
		if err := other.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		produce(t, other, events(topic, 0, 1000, 1)...)
		wd := newWorld()
		env := wd.env("snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic, "commit_markers", "false"), brokers)
		w, cm := openWriter(t, env, nil), openCommitter(t, env)
		var all [][]dataflow.CommitHandle
		for epoch := range dataflow.Epoch(2) {
			write(t, wd, w, people(int(epoch)*10, int(epoch)*10+10)...)
			all = append(all, handles(0, epoch+1, prepare(t, w, epoch+1)))
		}
		w.Close()
		lost, err := parseHandle(all[0][0].Data)
		if err != nil {
			t.Fatal(err)
		}
		if code, err := cm.(*committer).protocols.endTxn(t.Context(), lost, false); err != nil || code != nil {
			t.Fatal(code, err)
		}
		for epoch, h := range all {
			commit(t, cm, dataflow.Epoch(epoch+1), h)
		}
		done, err := parseHandle(all[1][0].Data)
		// Kafka acknowledges a commit before it writes the marker, so this has to wait.
		if is, e := cm.(*committer).decided(t.Context(), cm.(*committer).client, topic, done); err != nil || e != nil || is != committed {
			t.Errorf("what was committed is %d, %v, %v", is, e, err)
		}
		if err := other.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
		settle(t, client(t, brokers), topic)
		if got, _ := visibleIn(t, brokers, topic, true); !slices.Equal(ids(got), append(upTo(0, 20), 1000)) {
			t.Errorf("visible: %v", ids(got))
		}
	})
}

// Where the records are gone the job stops and names them; where the transaction had been
// committed nothing is written again.
func TestAwayTooLong(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, real bool) {
		a := newAway(t, brokers, real)
		var all kadm.Offsets = map[string]map[int32]kadm.Offset{}
		h := a.parsed()
		cut := slices.MaxFunc(h.At, func(a, b [4]int64) int { return cmp.Compare(a[2]-a[1], b[2]-b[1]) })
		all.AddOffset(a.topic, int32(cut[0]), cut[2], -1) // all but the last one
		if _, err := kadm.NewClient(a.cl).DeleteRecords(context.Background(), all); err != nil {
			t.Fatal(err)
		}
		a.env.Connector.Options["transaction.timeout.ms"] = "60000"
		err := a.commit()
		want := fmt.Sprintf("%s/%d offsets %d to %d (%d)", a.topic, cut[0], cut[1], cut[2], cut[3])
		if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "no longer in the topic") || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want %s", err, want)
		}
		if got, _ := visibleIn(t, brokers, a.topic, true); len(got) > 22 {
			t.Errorf("%d rows are visible", len(got))
		}
	})
}

// Compaction may take aborted records away, and the leader's knowledge of them: that is no
// commit.
func TestFateAfterCompaction(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		topic := unique("fate")
		cl := client(t, brokers)
		makeTopic(t, cl, topic, 1)
		produce(t, cl, events(topic, 0, 0, 50)...)
		made, err := kadm.NewClient(cl).ListTopics(context.Background(), topic)
		if err != nil {
			t.Fatal(err)
		}
		h := handle{PID: 77, Epoch: 3, Topic: topicID(made[topic].ID), At: [][4]int64{{0, 10, 20, 11}}}
		if is, err := fateOf(context.Background(), cl, topic, h); is != gone || err != nil {
			t.Errorf("records that nobody sees are %d, %v", is, err)
		}
	})
}
