package flowjob_test

import (
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
)

// Events in a topic have Avro's encoding and keep their headers. Other values are bad records.
func TestFlumeEventsInKafka(t *testing.T) {
	t.Parallel()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "channel"))
	check(t, err)
	defer broker.Close()
	b := newBench(t)
	b.settings = map[string]string{"connections.kafka.default.bootstrap.servers": broker.ListenAddrs()[0]}
	check(t, os.WriteFile(b.dir+"/in.jsonl", []byte(`{"text":"x","all":{"a":"1","b":"2","c":null},"b":3}`+"\n"+`{"text":"y"}`+"\n"), 0o644))
	const files = `source: {files: {path: DIR/in.jsonl, fields: {text: string, all: "map<string, string>?", b: "long?"}}}` + "\n"
	b.run(t, []string{`{"v":"040261023102620233000278"}`, `{"v":"000279"}`, `{"line":"x","h":{"a":"1","b":"3"},"k":"x"}`, `{"line":"y","h":{},"k":"y"}`},
		files+"sink: {flume_kafka: {topic: channel, key: text, body: text, headers_from: all, headers: {b: b}, guarantee: at_least_once}}",
		"source: {kafka: {topic: channel, until_end: true, format: text}}\nsteps: [select: {v: hex(line)}]\nsink: {tally: {}}",
		files+"sink: {kafka: {topic: channel, guarantee: at_least_once}}",
		"source: {flume_kafka: {topic: channel, until_end: true, metadata: {h: headers, k: key}}}\nsink: {tally: {}}\nerrors: drop")
}
