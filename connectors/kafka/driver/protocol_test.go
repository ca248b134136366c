package driver

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

func fakeKafka3(t *testing.T) []string {
	return cluster(t, nil, kfake.MaxVersions(kversion.V3_9_0())).ListenAddrs()
}

// everyProtocol is everyKafka with a fake Kafka 3.9 in addition.
func everyProtocol(t *testing.T, test func(t *testing.T, brokers []string, real bool)) {
	t.Run("fake 3.9", func(t *testing.T) { test(t, fakeKafka3(t), false) })
	everyKafka(t, test)
}

// A sinkRun is a sink on a topic of its own. Its epoch n has the rows from 10(n-1) up to 10n.
type sinkRun struct {
	t       *testing.T
	brokers []string
	topic   string
	wd      *world
	env     spi.Env
	w       *writer
	cm      *committer
	handles []handle // by epoch, from 1
}

func newSinkRun(t *testing.T, brokers []string, options ...string) *sinkRun {
	r := &sinkRun{t: t, brokers: brokers, topic: unique("run"), wd: newWorld()}
	makeTopic(t, client(t, brokers), r.topic, 1)
	options = append(options, "topic", r.topic, "transactional_id_prefix", r.topic, "transactional_ids", "2")
	r.env = r.wd.env("snk", 0, 1, sink(options...), brokers)
	r.w, r.cm = openWriter(t, r.env, nil).(*writer), openCommitter(t, r.env).(*committer)
	return r
}

// prepare writes and prepares the next epoch.
func (r *sinkRun) prepare() handle {
	r.t.Helper()
	n := len(r.handles)
	write(r.t, r.wd, r.w, people(10*n, 10*n+10)...)
	h, err := parseHandle(prepare(r.t, r.w, dataflow.Epoch(n+1)).Handles[0])
	if err != nil {
		r.t.Fatal(err)
	}
	r.handles = append(r.handles, h)
	return h
}

func (r *sinkRun) commit(epoch dataflow.Epoch) error {
	_, err := r.cm.Commit(r.t.Context(), epoch, []dataflow.CommitHandle{{Data: r.handles[epoch-1].encode()}})
	return err
}

func (r *sinkRun) mustCommit(epoch dataflow.Epoch) {
	r.t.Helper()
	err := r.commit(epoch)
	for try := 0; try < 10 && err != nil && !errors.Is(err, spi.ErrStop); try++ { // as the engine does
		err = r.commit(epoch)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// finish commits an epoch, and waits until its id is free.
func (r *sinkRun) finish(epoch dataflow.Epoch) {
	r.t.Helper()
	r.mustCommit(epoch)
	r.w.Finished(epoch)
	r.w.wg.Wait()
}

// restart starts the next attempt's writer, which aborts all open transactions.
func (r *sinkRun) restart() {
	r.env.Attempt++
	r.w = openWriter(r.t, r.env, nil).(*writer)
}

func (r *sinkRun) wantRows(n int) {
	r.t.Helper()
	settle(r.t, r.cm.client, r.topic)
	if got, _ := visibleIn(r.t, r.brokers, r.topic, true); !slices.Equal(ids(got), upTo(0, n)) {
		r.t.Errorf("visible: %v, want each of %d rows once", ids(got), n)
	}
}

// A zombie's commit does not end the next transaction of the same id, whose checkpoint never completes.
func TestZombieCommit(t *testing.T) {
	everyProtocol(t, func(t *testing.T, brokers []string, _ bool) {
		r := newSinkRun(t, brokers, "commit_markers", "false")
		first, used := r.prepare(), r.w.under
		r.finish(1)
		if second := r.prepare(); second.ID != first.ID || second.Epoch == first.Epoch ||
			(r.w.under == used) != (used.protocol == kafka4) {
			t.Errorf("%v follows %v; with the same client: %v", second, first, r.w.under == used)
		}
		r.mustCommit(1)
		r.restart()
		r.wantRows(10)

		t.Run("control without a new producer epoch", func(t *testing.T) {
			r := newSinkRun(t, brokers, "commit_markers", "false")
			r.w.protocols.upgraded.Store(false)
			r.prepare()
			r.mustCommit(1)
			if err := r.w.under.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
				t.Fatal(err)
			}
			r.w.free, r.w.busy = r.w.busy, nil
			r.prepare()
			r.mustCommit(1)
			r.restart()
			r.wantRows(20)
		})
	})
}

// A restore commits before it fences. In the other order, which is the control, the rows are missing and the job stops.
func TestRestoreCommitsFirst(t *testing.T) {
	everyProtocol(t, func(t *testing.T, brokers []string, _ bool) {
		r := newSinkRun(t, brokers)
		first := r.prepare()
		r.prepare()
		r.mustCommit(1)
		r.restart()
		if err := r.commit(2); !errors.Is(err, spi.ErrStop) {
			t.Errorf("the commit after the fence: %v", err)
		}
		r.wantRows(10)
		for _, h := range r.handles {
			in, err := hasMarker(t.Context(), r.cm.clock, r.cm.client, h, r.topic)
			if err != nil || !h.Marked || in != (h.ID == first.ID) {
				t.Errorf("%v: marked %v, found %v, %v", h, h.Marked, in, err)
			}
		}
	})
}

func TestKillsAndOutagesOnKafka3(t *testing.T) {
	brokers := fakeKafka3(t)
	makeTopic(t, client(t, brokers), "out", 2)
	playHistory(t, 3, brokers, "out")
	a := newAway(t, brokers, false)
	for range 2 {
		if err := a.commit(); err != nil {
			t.Fatal(err)
		}
		a.once()
	}
}

func setFeature(t *testing.T, brokers []string, name string, level int16) {
	t.Helper()
	update := kadm.FeatureUpdate{Feature: name, MaxVersionLevel: level, UpgradeType: 1}
	if level == 0 {
		update.UpgradeType = 2 // a downgrade
	}
	results, err := kadm.NewClient(client(t, brokers)).UpdateFeatures(t.Context(), false, update)
	if err = errors.Join(err, results[name].Err); err != nil {
		t.Fatal(err)
	}
}

// playUpgrade upgrades a cluster under a sink, which has a prepared transaction at each step.
func playUpgrade(t *testing.T, brokers []string, newBinaries func()) {
	r := newSinkRun(t, brokers)
	r.prepare()
	newBinaries()
	r.finish(1)
	if h := r.prepare(); h.Version != kafka3 {
		t.Fatalf("EndTxn version %d before the feature is finalized", h.Version)
	}
	setFeature(t, brokers, "transaction.version", 2)
	for observer := openCommitter(t, r.env).(*committer).protocols; observer.offered() != kafka4; {
		if err := observer.refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	r.prepare() // by a new client, which sees the feature before the writer does
	r.finish(2)
	if h := r.prepare(); h.Version != kafka4 || !h.Marked {
		t.Errorf("after the upgrade: EndTxn version %d, marked %v", h.Version, h.Marked)
	}
	r.finish(3)
	r.finish(4)
	for epoch := range dataflow.Epoch(4) {
		r.mustCommit(epoch + 1)
	}
	r.wantRows(40)
	if n := r.wd.count("rewritten_records_total"); n != 0 {
		t.Errorf("%d records were written again", n)
	}
}

func TestBrokerUpgrade(t *testing.T) {
	brokers := cluster(t, nil).ListenAddrs()
	setFeature(t, brokers, "transaction.version", 0)
	playUpgrade(t, brokers, func() {})
}

func TestRealBrokerUpgrade(t *testing.T) {
	testenv.Part(t, "kafka")
	const port = "19592"
	run := func(verb, version string) {
		cmd := exec.Command("../../../deploy/real/kafka.sh", verb, port)
		cmd.Env = append(os.Environ(), "KAFKA_VERSION="+version)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", verb, err, out)
		}
	}
	run("wipe", "")
	t.Cleanup(func() { run("wipe", "") })
	run("start", "3.9.1")
	brokers := []string{"127.0.0.1:" + port}
	playUpgrade(t, brokers, func() {
		run("restart", "")
		setFeature(t, brokers, "metadata.version", 25) // Kafka 4.0
	})
}

// A job that is restored after a downgrade does not send the request that would block its id.
func TestRestoreAfterDowngrade(t *testing.T) {
	c := cluster(t, nil)
	r := newSinkRun(t, c.ListenAddrs())
	r.prepare()
	setFeature(t, r.brokers, "transaction.version", 0)
	c.ControlKey(int16(kmsg.EndTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
		if req.GetVersion() != int16(kafka3) {
			t.Errorf("EndTxn version %d", req.GetVersion())
		}
		return nil, nil, false
	})
	r.cm = openCommitter(t, r.env).(*committer)
	r.mustCommit(1)
	r.wantRows(10)
}

// After some answers the library initializes its id again, which aborts the records so far. The rest is not prepared.
func TestProducerEpochChangesInTransaction(t *testing.T) {
	c := cluster(t, nil, kfake.MaxVersions(kversion.V3_9_0()))
	r := newSinkRun(t, c.ListenAddrs())
	write(t, r.wd, r.w, event{ID: 1})
	quiesce(t, r.w)
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		partition := kmsg.NewProduceResponseTopicPartition()
		partition.ErrorCode, partition.LogStartOffset = kerr.UnknownProducerID.Code, 100
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: r.topic, Partitions: []kmsg.ProduceResponseTopicPartition{partition}}}
		return resp, nil, true
	})
	write(t, r.wd, r.w, event{ID: 2})
	if p, err := prepareErr(r.w, 1); err == nil {
		t.Errorf("prepared %s", p.Handles)
	}
}
