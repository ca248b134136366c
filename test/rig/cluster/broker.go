package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/test/rig"
)

// A Broker is Weir's Kafka broker with a client.
type Broker struct {
	Addr   string
	Client *kgo.Client // writes each record to the partition that the record names

	t testing.TB
}

// StartBroker starts a broker whose topics all have the same number of partitions.
func StartBroker(t testing.TB, partitions int32, topics ...string) *Broker {
	t.Helper()
	o := broker.Options{Topics: map[string]int32{}}
	for _, topic := range topics {
		o.Topics[topic] = partitions
	}
	server, err := broker.Start(o)
	rig.Check(t, err)
	t.Cleanup(func() { rig.Check(t, server.Close()) })
	client, err := kgo.NewClient(kgo.SeedBrokers(server.Addr()), kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	rig.Check(t, err)
	t.Cleanup(client.Close)
	return &Broker{Addr: server.Addr(), Client: client, t: t}
}

// Settings returns the settings of a cluster that has the broker as its default Kafka connection.
func (b *Broker) Settings() map[string]string {
	return map[string]string{"connections.kafka.default.bootstrap.servers": b.Addr}
}

// Produce writes records.
func (b *Broker) Produce(records ...*kgo.Record) {
	b.t.Helper()
	rig.Check(b.t, b.Client.ProduceSync(b.t.Context(), records...).FirstErr())
}

// Send writes values to partition 0 of a topic.
func (b *Broker) Send(topic string, values ...string) {
	b.t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	b.Produce(records...)
}
