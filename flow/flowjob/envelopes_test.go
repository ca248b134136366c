package flowjob_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig/cluster"
)

const envelopesFlow = `flow: envelopes
source: {kafka: {topic: in, until_end: true, fields: {id: long}, metadata: {user: key}}}
steps:
  - where: id > 0
  - {name: once, dedupe: {by: user, within: 1h}}
  - {name: pace, limit: {rows: 100000}}
  - each: {tag: "$.tags[*]"}
  - select: [id, tag]
sinks:
  all: {kafka: {topic: all, guarantee: at_least_once}, failover: {files: spare}}
  named: {kafka: {topic: named, guarantee: at_least_once, key: id, changes: events}}
  none: {kafka: {topic: none, guarantee: at_least_once, inherit: none}}
`

// Keys, headers and tombstones pass the steps, exchanges and a failover sink's outbox, in the order of each key.
func TestEnvelopes(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	brokers, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "in", "all", "named", "none"))
	check(t, err)
	defer brokers.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers.ListenAddrs()...), kgo.DefaultProduceTopic("in"), kgo.ConsumeTopics("all", "named", "none"))
	check(t, err)
	defer client.Close()
	headers := []kgo.RecordHeader{{Key: "h", Value: []byte("1")}, {Key: "h", Value: []byte{}}, {Key: "null"}}
	check(t, client.ProduceSync(ctx,
		&kgo.Record{Key: []byte("ann"), Value: []byte(`{"id":1,"tags":["a"]}`), Headers: headers},
		&kgo.Record{Key: []byte("ann"), Headers: headers[:1]},
		&kgo.Record{Key: []byte("bob"), Value: []byte(`{"id":0,"tags":["filtered"]}`)},
		&kgo.Record{Key: []byte("ann"), Value: []byte(`{"id":2,"tags":["b"]}`)},
	).FirstErr())

	dir := t.TempDir()
	f, err := flow.Parse("envelopes.yaml", []byte(strings.Replace(envelopesFlow, "spare", dir+"/spare", 1)))
	check(t, err)
	c := cluster.Start(t, node.Options{
		Dir: dir, Jobs: map[string]node.Build{f.Name: f.Graph}, Slots: 2,
		Settings: map[string]string{"connections.kafka.default.bootstrap.servers": brokers.ListenAddrs()[0]},
	})
	defer c.Stop()
	c.RunToEnd(node.RunRequest{Pack: f.Name, Parallelism: 2, KeyGroups: 4})

	want := map[string][]string{
		"all":   {`"ann" {"id":1,"tag":"a"} h="1" h="" null=null`, `"ann" tombstone h="1"`, `"ann" {"id":2,"tag":"b"}`},
		"named": {`"1" {"id":1,"tag":"a"} h="1" h="" null=null`, `"2" {"id":2,"tag":"b"}`},
		"none":  {`null {"id":1,"tag":"a"}`, `null {"id":2,"tag":"b"}`},
	}
	got := map[string][]string{}
	for n := 0; n < 7 && ctx.Err() == nil; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			got[r.Topic] = append(got[r.Topic], describeRecord(r))
			n++
		})
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func describeRecord(r *kgo.Record) string {
	nullable := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return fmt.Sprintf("%q", b)
	}
	text := nullable(r.Key) + " " + string(r.Value)
	if r.Value == nil {
		text += "tombstone"
	}
	for _, h := range r.Headers {
		if h.Key != "weir-event-time" {
			text += " " + h.Key + "=" + nullable(h.Value)
		}
	}
	return text
}
