package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/node"
)

func TestTopics(t *testing.T) {
	ctx := t.Context()
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"a.b": 2, "empty": 1}})
	noError(t, err)
	defer b.Close()
	t.Setenv("TEST_BROKERS", b.Addr())
	t.Setenv("TEST_PROTOCOL", "not-to-be-shown")
	c := newConsole(t, node.Options{Settings: map[string]string{"connections.kafka.eu.bootstrap.servers": "${env:TEST_BROKERS}",
		"connections.kafka.bad.bootstrap.servers": b.Addr(), "connections.kafka.bad.security.protocol": "${env:TEST_PROTOCOL}"}})
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("a.b"), kgo.TransactionalID("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	noError(t, err)
	defer producer.Close()
	at := time.UnixMilli(1000)
	begin := func(records ...*kgo.Record) {
		noError(t, producer.BeginTransaction())
		for _, r := range records {
			at = at.Add(time.Second)
			r.Timestamp = at
		}
		noError(t, producer.ProduceSync(ctx, records...).FirstErr())
	}
	begin(&kgo.Record{Key: []byte{0}, Value: []byte{0xff, 0}, Headers: []kgo.RecordHeader{{Key: "h"}}}, &kgo.Record{Partition: 1, Value: []byte("x")}, kgo.StringRecord("y"))
	noError(t, producer.EndTransaction(ctx, kgo.TryCommit))
	begin(kgo.StringRecord("aborted"), kgo.StringRecord("aborted"), kgo.StringRecord("aborted"))
	noError(t, producer.EndTransaction(ctx, kgo.TryAbort))
	begin(kgo.StringRecord("open"))
	var offsets kadm.Offsets
	offsets.AddOffset("a.b", 0, 1, -1)
	noError(t, kadm.NewClient(producer).CommitAllOffsets(ctx, "<g>", offsets))

	list, err := c.viewer.Topics(ctx, "eu", api.PageParams{Limit: 1})
	wantJSON(t, list, err, `{"topics":[{"topic":"a.b","partitions":2}],"next":"a.b"}`)
	topic, err := c.viewer.Topic(ctx, "eu", "a.b")
	noError(t, err)
	wantJSON(t, []any{topic.Partitions[0].Committed, topic.Partitions[0].End, topic.Groups, topic.Problem}, err,
		`[7,8,[{"group":"<g>","lag":7,"offsets":[{"partition":0,"offset":1,"lag":7}]}],""]`)

	first, err := c.operator.Messages(ctx, "eu", "a.b", api.MessagesRequest{Partition: new(int32), Offset: new(int64), Limit: 1})
	wantJSON(t, first, err, `{"messages":[{"partition":0,"offset":0,"timestamp":2000,"key":"AA==","value":"/wA=","headers":[{"key":"h","value":null}]}],"next":1,"rest":[{"partition":0,"from":1,"to":7}]}`)
	c.wantAudited("operator POST /kafka/eu/topics/a.b/messages map[messages:1]")
	for _, tt := range []struct {
		want string
		r    api.MessagesRequest
	}{
		{`["\xff\x00" "x" "y"]`, api.MessagesRequest{}},
		{`["x" "y"]`, api.MessagesRequest{Limit: 2}},
		{`["y"]`, api.MessagesRequest{Partition: new(int32), Limit: 1}},
		{`["x"]`, api.MessagesRequest{Partition: new(int32(1)), Offset: new(int64)}},
		{`[]`, api.MessagesRequest{Partition: new(int32), Offset: new(int64(2))}},
		{`["y"]`, api.MessagesRequest{Partition: new(int32), Offset: new(int64), Rest: &first.Rest}},
		{`["x" "y"]`, api.MessagesRequest{Timestamp: new(int64(3000))}},
		{`["y"]`, api.MessagesRequest{Timestamp: new(int64(3001))}},
		{`[]`, api.MessagesRequest{Timestamp: new(int64(99_000))}},
		{`["x"]`, api.MessagesRequest{Search: "X", Limit: 1}},
		{`["\xff\x00"]`, api.MessagesRequest{Search: "h"}},
		{`[]`, api.MessagesRequest{Search: "aborted"}},
	} {
		page, err := c.operator.Messages(ctx, "eu", "a.b", tt.r)
		var values [][]byte
		for _, m := range page.Messages {
			values = append(values, m.Value)
		}
		if got := fmt.Sprintf("%q", values); got != tt.want || err != nil {
			t.Errorf("got %s, %v; want %s", got, err, tt.want)
		}
	}
	none, err := c.operator.Messages(ctx, "eu", "empty", api.MessagesRequest{})
	wantJSON(t, none, err, `{"messages":[]}`)

	wantCode(t, "a viewer", errorOf(c.viewer.Messages(ctx, "eu", "a.b", api.MessagesRequest{})), api.Forbidden)
	wantCode(t, "an address", errorOf(c.admin.Topics(ctx, b.Addr(), api.PageParams{})), api.NotFound)
	wantCode(t, "a partition", errorOf(c.admin.Messages(ctx, "eu", "a.b", api.MessagesRequest{Partition: new(int32(2))})), api.NotFound)
	wantCode(t, "an offset alone", errorOf(c.admin.Messages(ctx, "eu", "a.b", api.MessagesRequest{Offset: new(int64)})), api.InvalidRequest)
	both := api.MessagesRequest{Partition: new(int32), Offset: new(int64), Timestamp: new(int64)}
	wantCode(t, "an offset and a time", errorOf(c.admin.Messages(ctx, "eu", "a.b", both)), api.InvalidRequest)
	for _, name := range []string{"missing", "<b>/../a.b", ".."} {
		wantCode(t, name, errorOf(c.admin.Topic(ctx, "eu", name)), api.NotFound)
	}
	if e := wantCode(t, "a wrong setting", errorOf(c.admin.Topics(ctx, "bad", api.PageParams{})), api.Internal); strings.Contains(e.Message, "not-to-be-shown") {
		t.Errorf("the error shows a secret: %v", e)
	}
}

// A request of a released client gets the latest times, even if they are not at the end of their partition.
func TestNewestMessagesWithTimesOutOfOrder(t *testing.T) {
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"t": 2}})
	noError(t, err)
	defer b.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	noError(t, err)
	defer cl.Close()
	for partition, times := range [][]int64{{99, 9, 1}, {4, 5}} {
		for _, at := range times {
			rec := &kgo.Record{Topic: "t", Partition: int32(partition), Timestamp: time.UnixMilli(at)}
			noError(t, cl.ProduceSync(t.Context(), rec).FirstErr())
		}
	}
	c := newConsole(t, node.Options{Settings: map[string]string{"connections.kafka.eu.bootstrap.servers": b.Addr()}})
	page, err := c.operator.Messages(t.Context(), "eu", "t", api.MessagesRequest{Limit: 2})
	wantJSON(t, page, err, `{"messages":[{"partition":1,"offset":1,"timestamp":5,"key":null,"value":null},`+
		`{"partition":0,"offset":1,"timestamp":9,"key":null,"value":null}]}`)
	page, err = c.operator.Messages(t.Context(), "eu", "t", api.MessagesRequest{Limit: 2, Paged: true})
	wantJSON(t, []any{len(page.Messages), len(page.Rest) > 0}, err, `[2,true]`)
}

func TestWriteMessage(t *testing.T) {
	ctx := t.Context()
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"t": 3}})
	noError(t, err)
	defer b.Close()
	c := newConsole(t, node.Options{Settings: map[string]string{"connections.kafka.eu.bootstrap.servers": b.Addr()}})
	tombstone := api.NewMessage{Partition: new(int32(2)), Key: []byte{0xff}, Headers: []api.MessageHeader{{Key: "h"}}}
	at, err := c.submitter.WriteMessage(ctx, "eu", "t", tombstone)
	wantJSON(t, at, err, `{"partition":2,"offset":0}`)
	c.wantAudited("submitter POST /kafka/eu/topics/t/write map[offset:0 partition:2]")
	blank := api.NewMessage{Partition: new(int32(2)), Value: []byte{}}
	noError(t, errorOf(c.submitter.WriteMessage(ctx, "eu", "t", blank)))

	wantCode(t, "an operator", errorOf(c.operator.WriteMessage(ctx, "eu", "t", blank)), api.Forbidden)
	wantCode(t, "a topic", errorOf(c.admin.WriteMessage(ctx, "eu", "missing", blank)), api.NotFound)
	wantCode(t, "nothing", errorOf(c.admin.WriteMessage(ctx, "eu", "t", api.NewMessage{})), api.InvalidRequest)
	blank.Partition = new(int32(3))
	wantCode(t, "a partition", errorOf(c.admin.WriteMessage(ctx, "eu", "t", blank)), api.NotFound)

	page, err := c.operator.Messages(ctx, "eu", "t", api.MessagesRequest{})
	var got [][]any
	for _, m := range page.Messages {
		got = append(got, []any{m.Key, m.Value, len(m.Headers)})
	}
	wantJSON(t, got, err, `[["/w==",null,1],[null,"",0]]`)
}
