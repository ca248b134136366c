package driver

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// faultsIn says what is wrong with a topic that should hold the rows 0 to n-1 once, those
// of each partition in order.
func faultsIn(t *testing.T, brokers []string, topic string, n int) (faults []string) {
	t.Helper()
	settle(t, client(t, brokers), topic)
	rows, recs := visibleIn(t, brokers, topic, true)
	seen, last := map[int]int{}, map[int32]int{}
	for i, row := range rows {
		if before, ok := last[recs[i].Partition]; ok && row.ID < before {
			faults = append(faults, fmt.Sprintf("row %d comes behind %d", row.ID, before))
		}
		last[recs[i].Partition] = row.ID
		seen[row.ID]++
	}
	for id := range n {
		if seen[id] != 1 {
			faults = append(faults, fmt.Sprintf("row %d is there %d times", id, seen[id]))
		}
	}
	return faults
}

// setTopic changes a setting of a topic.
func setTopic(t *testing.T, cl *kgo.Client, topic, name, value string) {
	t.Helper()
	if _, err := kadm.NewClient(cl).AlterTopicConfigs(context.Background(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic); err != nil {
		t.Fatal(err)
	}
}

// A topic's limit that is lowered while rows flow costs no attempt: all are there once and
// in order, whether the cluster tells the limit or not.
func TestLimitLowered(t *testing.T) {
	t.Parallel()
	const epochs, each = 6, 4000
	run := func(t *testing.T, brokers []string, options ...string) (topic string) {
		topic = unique("lowered")
		cl := client(t, brokers)
		makeTopic(t, cl, topic, 3, "max.message.bytes", "1000000")
		wd := newWorld()
		env := wd.env("snk", 0, 1, sink(append([]string{"topic", topic, "transactional_id_prefix", topic}, options...)...), brokers)
		w, err := Sink{Producers: new(Producers)}.OpenWriter(t.Context(), env, nil)
		if err == nil {
			t.Cleanup(func() { w.Close() })
			err = w.Start(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		cm := openCommitter(t, env)
		for n := range epochs {
			rows := people(n*each, n*each+each)
			for i := range rows {
				rows[i].User = strings.Repeat("x", i%200)
			}
			for from := 0; from < each; from += each / 4 {
				if n > 0 && from == each/2 {
					setTopic(t, cl, topic, "max.message.bytes", strconv.Itoa(100_000>>n))
				}
				write(t, wd, w, rows[from:from+each/4]...)
			}
			e := dataflow.Epoch(n + 1)
			var p spi.Prepared
			if n < epochs-1 {
				p = prepare(t, w, e)
			} else {
				done := make(chan error, 1)
				w.Prepare(e, true, func(last spi.Prepared, err error) { p = last; done <- err })
				if err := <-done; err != nil {
					t.Fatal(err)
				}
			}
			commit(t, cm, e, handles(0, e, p))
			w.Finished(e)
		}
		if wd.count("resent_records_total") == 0 {
			t.Error("nothing was refused")
		}
		return topic
	}
	for _, guarantee := range []string{exactlyOnce, atLeastOnce, noGuarantee} {
		t.Run(guarantee, func(t *testing.T) {
			everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
				topic := run(t, brokers, "guarantee", guarantee)
				if faults := faultsIn(t, brokers, topic, epochs*each); len(faults) > 0 {
					t.Errorf("%d faults, such as %s", len(faults), faults[0])
				}
				produce(t, client(t, brokers), record(topic, 0, `{"id":7}`)) // the judge sees what is wrong
				if faults := faultsIn(t, brokers, topic, epochs*each); !slices.Contains(faults, "row 7 is there 2 times") || len(faults) != 2 {
					t.Errorf("a row written again behind newer ones gives the faults %q", faults)
				}
			})
		})
	}
	t.Run("untold", func(t *testing.T) {
		c := cluster(t, nil)
		c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
			for _, r := range req.(*kmsg.DescribeConfigsRequest).Resources {
				a := kmsg.NewDescribeConfigsResponseResource()
				a.ResourceType, a.ResourceName, a.ErrorCode = r.ResourceType, r.ResourceName, kerr.TopicAuthorizationFailed.Code
				resp.Resources = append(resp.Resources, a)
			}
			return resp, nil, true
		})
		topic := run(t, c.ListenAddrs())
		if faults := faultsIn(t, c.ListenAddrs(), topic, epochs*each); len(faults) > 0 {
			t.Errorf("%d faults, such as %s", len(faults), faults[0])
		}
	})
}

// A row that no batch is small enough for any more fails the attempt; the next one knows
// the limit, and the sink's policy decides.
func TestRowTooLargeByNow(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		topic := unique("large")
		cl := client(t, brokers)
		makeTopic(t, cl, topic, 1, "max.message.bytes", "100000")
		wd := newWorld()
		env := wd.env("snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic, "bad_records", "drop"), brokers)
		rows := append(people(0, 50), event{ID: 1000, User: strings.Repeat("x", 20_000)})
		rows = append(rows, people(50, 100)...)
		w := openWriter(t, env, nil)
		setTopic(t, cl, topic, "max.message.bytes", "10000")
		write(t, wd, w, rows...)
		if _, err := prepareErr(w, 1); err == nil || !strings.Contains(err.Error(), "record of 20") || !strings.Contains(err.Error(), topic) {
			t.Errorf("a row that does not fit any more: %v", err)
		}
		w.Close()
		w = openWriter(t, env, nil)
		write(t, wd, w, rows...)
		commit(t, openCommitter(t, env), 2, handles(0, 2, prepare(t, w, 2)))
		if faults := faultsIn(t, brokers, topic, 100); len(faults) > 0 || wd.count("bad_records_total") != 1 {
			t.Errorf("%d rows dropped, faults %q", wd.count("bad_records_total"), faults)
		}
	})
}
