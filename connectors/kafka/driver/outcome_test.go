package driver

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// A commit ends only when the partition shows the transaction as closed. Here the partition claims that it is open until
// an empty transaction has been committed there.
func TestSkippedMarker(t *testing.T) {
	for name, tt := range map[string]struct {
		laterEpochs int32 // by which the open transaction's last record is newer than the handle
		refusal     *kerr.Error
		repairs     int64
		want        error
	}{
		"is written again":                     {repairs: 1},
		"is not written over later records":    {laterEpochs: 1, want: spi.ErrStop},
		"is not looked for without permission": {refusal: kerr.TopicAuthorizationFailed},
	} {
		t.Run(name, func(t *testing.T) {
			c := cluster(t, nil)
			r := newSinkRun(t, c.ListenAddrs())
			h := r.prepare()
			var repairs atomic.Int64
			c.ControlKey(int16(kmsg.AddPartitionsToTxn), func(kmsg.Request) (kmsg.Response, error, bool) {
				repairs.Add(1)
				return nil, nil, false
			})
			c.ControlKey(int16(kmsg.DescribeProducers), func(req kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				p := kmsg.DescribeProducersResponseTopicPartition{
					ActiveProducers: []activeProducer{{ProducerID: h.PID, ProducerEpoch: int32(h.Epoch) + tt.laterEpochs}},
				}
				if tt.refusal != nil {
					p.ErrorCode = tt.refusal.Code
				}
				resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
				resp.Topics = []kmsg.DescribeProducersResponseTopic{{Topic: r.topic, Partitions: []kmsg.DescribeProducersResponseTopicPartition{p}}}
				return resp, nil, repairs.Load() == 0
			})
			if err := r.commit(1); !errors.Is(err, tt.want) || repairs.Load() != tt.repairs {
				t.Errorf("got %v after %d repairs, want %v after %d", err, repairs.Load(), tt.want, tt.repairs)
			}
			r.wantRows(10)
		})
	}
}

// The partitions of a transaction may disagree, and the first one does not speak for the others.
func TestFateOfAllPartitions(t *testing.T) {
	brokers := cluster(t, map[string]int32{"out": 2}).ListenAddrs()
	cl := client(t, brokers, kgo.TransactionalID("split"), kgo.MaxVersions(kafka3.versions()))
	h := handle{ID: "split", At: [][4]int64{{0, 0, 0, 1}, {1, 0, 0, 1}}}
	for partition, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} { // with one producer epoch
		err := cl.BeginTransaction()
		produce(t, cl, record("out", int32(partition), "{}"))
		if err == nil {
			h.PID, h.Epoch, err = cl.ProducerID(t.Context())
		}
		if err = errors.Join(err, cl.EndTransaction(t.Context(), outcome)); err != nil {
			t.Fatal(err)
		}
	}
	topics, err := kadm.NewClient(cl).ListTopics(t.Context(), "out")
	if err != nil {
		t.Fatal(err)
	}
	h.Topic = topicID(topics["out"].ID)
	if _, err := fateOf(t.Context(), cl, "out", h); !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), "lack out/1 offsets 0 to 0") {
		t.Errorf("got %v", err)
	}
}

// Kafka 4.4.0 skips the marker of a partition whose only broker is down. The sink writes it when the broker is back, for
// a commit and for the abort by which a restart fences a transaction. In the control, the partition stays blocked.
func TestRealSkippedMarkers(t *testing.T) {
	testenv.Part(t, "kafka")
	const first, second = "19692", "19694"
	run := func(verb, port string, env ...string) {
		cmd := exec.Command("../../../deploy/real/kafka.sh", verb, port)
		cmd.Env = append(os.Environ(), append(env, "KAFKA_VERSION=4.4.0")...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", verb, err, out)
		}
	}
	wipe := func() { run("wipe", second); run("wipe", first) }
	wipe()
	t.Cleanup(wipe)
	run("start", first)
	brokers := []string{"127.0.0.1:" + first}
	cl := client(t, brokers)
	newSinkRun(t, brokers).prepare() // creates the internal topics while there is only the first broker
	run("start", second, "KAFKA_JOINS="+first)

	prepared := func() *sinkRun {
		r := &sinkRun{t: t, brokers: brokers, topic: unique("skipped"), wd: newWorld()}
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: r.topic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}, {Partition: 1, Replicas: []int32{19694}}}}}
		if resp, err := req.RequestWith(t.Context(), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		r.env = r.wd.env("snk", 0, 1, sink("topic", r.topic, "transactional_id_prefix", r.topic, "partitioner", "round_robin"), brokers)
		r.w, r.cm = openWriter(t, r.env, nil).(*writer), openCommitter(t, r.env).(*committer)
		if h := r.prepare(); len(h.At) != 2 {
			t.Fatalf("the records are in %v", h.At)
		}
		return r
	}
	state := func(r *sinkRun, want string) {
		testenv.Within(t, testenv.Patience, "the state "+want, func() error {
			all, err := kadm.NewClient(cl).DescribeTransactions(t.Context(), r.handles[0].ID)
			if got := all[r.handles[0].ID].State; err == nil && got != want {
				err = fmt.Errorf("it is %s", got)
			}
			return err
		})
	}
	control, committed, fenced := prepared(), prepared(), prepared()
	fenced.env.Attempt++
	successor, err := Sink{}.OpenWriter(t.Context(), fenced.env, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer successor.Close()
	run("stop", second)

	restore := failpoint.SwitchOff(failpoint.KafkaMarkers)
	control.mustCommit(1)
	restore()
	done := make(chan error)
	go func() { done <- successor.Start(t.Context()) }()
	go func() {
		err := committed.commit(1)
		for try := 0; try < 10 && err != nil && !errors.Is(err, spi.ErrStop); try++ { // as the engine does
			err = committed.commit(1)
		}
		done <- err
	}()
	state(committed, "CompleteCommit")
	state(fenced, "Empty")
	run("start", second)
	if err := errors.Join(<-done, <-done); err != nil {
		t.Fatal(err)
	}

	var blocked []*sinkRun
	for _, r := range []*sinkRun{control, committed, fenced} {
		testenv.Within(t, testenv.Patience, "the offsets", func() error {
			stable, err := kadm.NewClient(cl).ListCommittedOffsets(t.Context(), r.topic)
			if err = errors.Join(err, stable.Error()); err == nil && stable[r.topic][1].Offset == 0 {
				blocked = append(blocked, r)
			}
			return err
		})
	}
	if !slices.Equal(blocked, []*sinkRun{control}) {
		t.Fatalf("%d topics are blocked, want only that of the control", len(blocked))
	}
	fenced.wantRows(0)
	committed.finish(1)
	committed.prepare() // its id and its client still work
	committed.finish(2)
	committed.wantRows(20)
}
