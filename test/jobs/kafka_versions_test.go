package jobs

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A SQL INSERT and a flow's dead letters need no options on any supported version of Kafka.
func TestDefaultSinksOnRealKafka(t *testing.T) {
	testenv.Part(t, "kafka")
	w := newWorld(t)
	w.Addr = testenv.Server(t, "kafka", "WEIR_KAFKA")
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Addr))
	rig.Check(t, err)
	defer client.Close()
	w.Client = client
	named := strings.NewReplacer("@", "t"+rand.Text()).Replace
	made, err := kadm.NewClient(client).CreateTopics(t.Context(), 1, 1, nil, strings.Fields(named("@in @good @bad @out"))...)
	rig.Check(t, err)
	rig.Check(t, made.Error())

	w.Send(named("@in"), `{"id":1}`, `oops`, `{"id":2}`)
	w.StartText("a.yaml", named(`flow: a
source: {kafka: {topic: @in, until_end: true}}
sink: {kafka: {topic: @good}}
errors: {kafka: {topic: @bad}}
`))
	w.Finish()
	w.StartText("b.sql", named(`CREATE TABLE good (id INT) WITH ('connector' = 'kafka', 'topic' = '@good');
		CREATE TABLE o (id INT) WITH ('connector' = 'kafka', 'topic' = '@out');
		CREATE TABLE written (id INT) WITH ('connector' = 'kafka', 'topic' = '@out');
		CREATE TABLE bad (record STRING) WITH ('connector' = 'kafka', 'topic' = '@bad');
		CREATE TABLE t WITH ('connector' = 'delta', 'table' = 't') AS SELECT * FROM written;
		CREATE TABLE u WITH ('connector' = 'delta', 'table' = 'u') AS SELECT * FROM bad;
		INSERT INTO o SELECT * FROM good`))
	w.Expect("t", "", `{"id":1}`, `{"id":2}`)
	w.Expect("u", "", `{"record":"oops"}`)
}
