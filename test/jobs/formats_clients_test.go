package jobs

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/linkedin/goavro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Confluent's Python client writes random values of random schemas, and adds fields halfway. delta-rs finds the same
// values in the tables, with and without declared fields, and the client reads what a flow writes as Avro.
func TestRealClients(t *testing.T) {
	testenv.Part(t, "kafka")
	registry := testenv.Server(t, "registry", "WEIR_REGISTRY")
	python, err := exec.CommandContext(t.Context(), filepath.Join(testenv.Root(t), "deploy/real/py.sh"), "formats").Output()
	if err != nil {
		testenv.Missing(t, "confluent-kafka cannot be installed: %v", err)
	}
	var topics, copies []string
	for seed := range 20 {
		topics = append(topics, fmt.Sprint("avro_", seed), fmt.Sprint("protobuf_", seed), fmt.Sprint("json-schema_", seed))
		copies = append(copies, fmt.Sprint("copy-avro_", seed))
	}
	w := newWorld(t, append(copies, topics...)...)
	w.Registry = registry
	clients := func(command string) {
		args := append([]string{"testdata/clients.py", command, w.Addr, registry, w.Lake}, topics...)
		out, err := exec.CommandContext(t.Context(), strings.TrimSpace(string(python)), args...).CombinedOutput()
		t.Logf("%s", out)
		rig.Check(t, err)
	}
	clients("write")
	for _, topic := range topics {
		format, _, _ := strings.Cut(topic, "_")
		w.StartText("f.yaml", fmt.Sprintf("flow: %s\nsource: {kafka: {topic: %[1]s, format: %s, until_end: true}}\nsink: {delta: {table: %[1]s, new_fields: columns}}", topic, format))
		w.Finish()
		sinks := "{delta: declared-" + topic + "}"
		if format == "avro" {
			sinks += ", copy: {kafka: {format: avro, guarantee: at_least_once, topic: copy-" + topic + "}}"
		}
		w.StartText("f.yaml", declaredFlow(topic, weirInfer(t, "", "--kafka", w.Addr, "--registry", registry, "--topic", topic), sinks))
		w.Finish()
	}
	clients("check")
}

// SQL writes a schema that a subject has, as goavro reads it, and registers nothing. The same table reads it back.
// The registry is the real one if WEIR_REGISTRY names it.
func TestSQLWritesExistingSchema(t *testing.T) {
	t.Parallel()
	schema := avroRecord("shop.Sale", "n", `"int"`, "state", `{"type":"enum","name":"State","symbols":["NEW","PAID"]}`,
		"ts", `{"type":"long","logicalType":"timestamp-millis"}`, "shop", `"string","default":"web"`,
		"price", `{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`)
	want := map[string]any{"n": int32(7), "state": "PAID", "ts": time.UnixMilli(1234).UTC(), "shop": "web", "price": big.NewRat(3, 2)}
	codec, err := goavro.NewCodec(schema)
	rig.Check(t, err)
	w := newWorld(t, "latest", "named", "given", "record")
	w.Registry = cmp.Or(os.Getenv("WEIR_REGISTRY"), w.Registry)
	registry, err := sr.NewClient(sr.URLs(w.Registry))
	rig.Check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 4*testenv.Patience)
	defer cancel()
	given := "'avro-confluent.schema' = '" + schema + "', "
	for _, tt := range []struct{ topic, subject, options string }{
		{"latest", "latest-value", "'properties.use.latest.version' = 'true'"},
		{"named", "sales", "'avro-confluent.subject' = 'sales', 'avro-confluent.properties.use.latest.version' = 'true'"},
		{"given", "given-value", given + "'avro-confluent.url' = '" + w.Registry + "'"},
		{"record", "shop.Sale", given + `'avro-confluent.properties.auto.register.schemas' = 'false',
			'properties.value.subject.name.strategy' = 'RecordNameStrategy'`},
	} {
		known, err := registry.CreateSchema(ctx, tt.subject, sr.Schema{Schema: schema})
		rig.Check(t, err)
		table := fmt.Sprintf(`CREATE TABLE t (price DECIMAL(10,1), n BIGINT, state STRING, ts TIMESTAMP(3)) WITH (
			'connector' = 'kafka', 'topic' = '%s', 'until_end' = 'true', 'format' = 'avro-confluent', %s);`, tt.topic, tt.options)
		w.StartText("to_"+tt.topic+".sql", table+"INSERT INTO t VALUES (1.5, 7, 'PAID', TIMESTAMP '1970-01-01 00:00:01.234')")
		w.Finish()
		consumer, err := kgo.NewClient(kgo.SeedBrokers(w.Addr), kgo.ConsumeTopics(tt.topic))
		rig.Check(t, err)
		fetched := consumer.PollFetches(ctx)
		consumer.Close()
		rig.Check(t, fetched.Err())
		value := fetched.Records()[0].Value
		got, _, err := codec.NativeFromBinary(value[5:])
		if id := int(binary.BigEndian.Uint32(value[1:])); id != known.ID || !reflect.DeepEqual(got, want) {
			t.Errorf("%s has %v with schema %d (%v), want %v with %d", tt.topic, got, id, err, want, known.ID)
		}
		if versions, err := registry.SubjectVersions(ctx, tt.subject); len(versions) != 1 {
			t.Errorf("%s has the versions %v (%v)", tt.subject, versions, err)
		}
		w.StartText("from_"+tt.topic+".sql", table+"CREATE TABLE u WITH ('connector' = 'delta', 'table' = '"+tt.topic+"') AS SELECT * FROM t")
		w.Expect(tt.topic, "n state", `{"n":7,"state":"PAID"}`)
	}
}
