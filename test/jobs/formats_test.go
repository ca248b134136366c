package jobs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/cmd/weir/topic"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
)

const (
	placed = `{"type":"record","name":"shop.Placed","fields":[{"name":"id","type":"int"},{"name":"note","type":["null","string","long"]}]}`
	paid   = `{"type":"record","name":"shop.Paid","fields":[{"name":"id","type":"int"},{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}`
	item   = `syntax = "proto3"; message Item { int32 id = 1; string name = 2; }`
)

func contains(got any, want string) bool { return strings.Contains(fmt.Sprint(got), want) }

// Event types come as subjects of their own or as a union. Their types pass an exchange and a failover sink's buffer.
func TestEventTypes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "in")
	w.Send("in", w.Avro(placed, `{"id":1,"note":{"long":7}}`), w.Frame(sr.TypeAvro, paid, "\xff"), w.Frame(sr.TypeProtobuf, item, "\x00"), `{}`)
	w.Produce(&kgo.Record{Topic: "in", Key: []byte(w.Avro(`"string"`, `"k"`)), Value: []byte(w.Avro("["+placed+","+paid+"]", `{"shop.Paid":{"id":2,"at":1500}}`))})
	w.StartText("f.yaml", `flow: f
source: {kafka: {topic: in, until_end: true, format: avro, key_format: avro, metadata: {event: schema_name, k: key, h: headers}}}
steps: [{name: once, dedupe: {by: id, within: 1h}}]
sink: {delta: {table: t, new_fields: columns}, failover: {delta: {table: spare, new_fields: columns}}}
errors: {delta: {table: errors}}`)
	w.Expect("t", "event k h id note at",
		`{"event":"shop.Placed","k":null,"h":{},"id":1,"note":{"string":null,"long":7},"at":null}`,
		`{"event":"shop.Paid","k":"k","h":{},"id":2,"note":null,"at":"1970-01-01T00:00:01.5Z"}`)
	w.Finish()
	for _, want := range []string{"field id: the value ends too early", "PROTOBUF, not AVRO", "does not begin with the id"} {
		if got := w.Rows("errors", ""); !contains(got, want) {
			t.Errorf("the dead letters lack %q: %s", want, got)
		}
	}
}

func TestDebeziumJSON(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "in")
	w.StartText("f.yaml", "flow: f\nsource: {kafka: {topic: in, envelope: debezium, fields: {id: long}}}\nsink: {delta: {table: t, key: id, new_fields: columns}}")
	w.Send("in", `{"op":"r","after":{"id":1,"a":{"x":1}}}`, `{"op":"c","after":{"id":2}}`, `{"op":"c","after":{"id":3}}`)
	w.cluster.Eventually("the column a", func() bool {
		s := w.cluster.Table("t")
		return s != nil && s.Schema().Index("a") >= 0
	})
	w.Send("in", `{"op":"d","before":{"id":2},"after":null}`, `{"op":"u","before":null,"after":{"id":3,"a":{"y":2},"b":true}}`)
	w.Produce(&kgo.Record{Topic: "in", Key: []byte("2")})
	const third = `{"id":3,"_rescued":null,"a":{"x":null,"y":2},"b":true}`
	w.Expect("t", "", `{"id":1,"_rescued":null,"a":{"x":1,"y":null},"b":null}`, third)
	w.Send("in", `{"op":"d","before":{"id":1}}`)
	w.Expect("t", "", third)
}

func TestDebeziumAvro(t *testing.T) {
	t.Parallel()
	const event = `{"type":"record","name":"Envelope","fields":[{"name":"before","type":["null",{"type":"record","name":"Value","fields":[
		{"name":"id","type":"int"},{"name":"at","type":{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}}]}]},
		{"name":"after","type":["null","Value"]},{"name":"op","type":"string"}]}`
	w := newWorld(t, "in", "names")
	w.Send("in", w.Avro(event, `{"op":"c","before":null,"after":{"Value":{"id":1,"at":1}}}`), w.Avro(event, `{"op":"c","before":null,"after":{"Value":{"id":2,"at":1}}}`),
		w.Avro(event, `{"op":"u","before":null,"after":{"Value":{"id":1,"at":5}}}`), w.Avro(event, `{"op":"d","after":null,"before":{"Value":{"id":2,"at":1}}}`))
	const source = "{kafka: {topic: in, until_end: true, format: avro, envelope: debezium, fields: {id: int}}}"
	w.StartText("f.yaml", "flow: f\nsource: "+source+"\nsink: {delta: {table: t, key: id, new_fields: columns}}")
	w.Expect("t", "id at", `{"id":1,"at":"1970-01-01T00:00:00.000005"}`)
	w.ExpectColumns("t", "id:integer,_rescued:string,at:timestamp_ntz")

	w.StartText("j.sql", `CREATE TABLE s (id INT, at BIGINT, PRIMARY KEY (id) NOT ENFORCED)
		WITH ('connector' = 'kafka', 'topic' = 'in', 'until_end' = 'true', 'format' = 'debezium-avro-confluent');
		CREATE TABLE u (id INT, at BIGINT, PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'delta', 'table' = 'u');
		INSERT INTO u SELECT * FROM s`)
	w.Expect("u", "", `{"id":1,"at":5}`)

	w.Send("names", `{"id":1,"name":"ann"}`, `{"id":2,"name":"bob"}`)
	w.StartText("g.yaml", `flow: g
sources: {Live: `+source+`, names: {kafka: {topic: names, until_end: true, fields: {id: int, name: string}}}}
steps: [{name: j, sql: {key: [live.id], query: "SELECT n.name, l.id FROM names n LEFT JOIN live l ON l.id = n.id"}}]
sink: {delta: {table: joined, key: name}}`)
	w.Finish()
	w.Expect("joined", "", `{"name":"ann","id":1}`, `{"name":"bob","id":null}`)
}

func TestSQLFormats(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "proto", "bare", "json", "out", "raw")
	w.Send("proto", w.Frame(sr.TypeProtobuf, item, "\x00\x08\x01\x12\x01a"))
	w.Send("bare", "\x08\x02\x12\x01b")
	w.Produce(&kgo.Record{Topic: "json", Key: []byte(w.Avro(placed, `{"id":3,"note":null}`)), Value: []byte(w.Frame(sr.TypeJSON, `{"type":"object"}`, `{"name":"c"}`))})
	w.Send("raw", `{"a":1}`, `oops`)
	const table = " (id INT, name STRING) WITH ('connector' = 'kafka', 'until_end' = 'true', "
	out := "CREATE TABLE o" + table + "'topic' = 'out', 'key.format' = 'json', 'key.fields' = 'id', 'value.fields-include' = 'EXCEPT_KEY', " +
		"'value.format' = 'avro-confluent', 'value.avro-confluent.url' = '" + w.Registry + "');"
	w.StartText("a.sql", out+`CREATE TABLE p`+table+`'topic' = 'proto', 'format' = 'protobuf-confluent');
		CREATE TABLE b`+table+`'topic' = 'bare', 'format' = 'protobuf', 'protobuf.schema' = '`+item+`');
		CREATE TABLE j`+table+`'topic' = 'json', 'format' = 'json-confluent', 'key.format' = 'avro-confluent', 'key.fields' = 'id', 'value.fields-include' = 'EXCEPT_KEY');
		INSERT INTO o SELECT * FROM p UNION ALL SELECT * FROM b UNION ALL SELECT * FROM j`)
	w.Finish()
	w.StartText("b.sql", out+`CREATE TABLE t WITH ('connector' = 'delta', 'table' = 't') AS SELECT * FROM o;
		CREATE TABLE r (body STRING) WITH ('connector' = 'kafka', 'until_end' = 'true', 'topic' = 'raw', 'format' = 'raw');
		CREATE TABLE u WITH ('connector' = 'delta', 'table' = 'u', 'new_fields' = 'columns', 'expand' = 'body') AS SELECT * FROM r`)
	w.Expect("t", "", `{"id":1,"name":"a"}`, `{"id":2,"name":"b"}`, `{"id":3,"name":"c"}`)
	w.Expect("u", "a _rescued", `{"a":1,"_rescued":null}`, `{"a":null,"_rescued":"{\"body\":\"oops\"}"}`)
}

func TestGo(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "in")
	w.Jobs = map[string]node.Build{"job": func(g *stream.Graph) error {
		source := kafka.Topic("in", stream.Text(), kafka.AsJSON("avro"), kafka.End(kafka.Latest()))
		stream.Write(stream.Read(g, "in", kafka.Messages(source)), "out", delta.Table("t", delta.Expand("value", 100)))
		return nil
	}}
	w.Send("in", w.Avro(placed, `{"id":1,"note":{"long":7}}`), w.Avro(placed, `{"id":2,"note":{"string":"x"}}`))
	w.Start("job")
	w.Expect("t", "offset id note", `{"offset":0,"id":1,"note":{"long":7,"string":null}}`, `{"offset":1,"id":2,"note":{"long":null,"string":"x"}}`)
}

func TestFormatMistakes(t *testing.T) {
	const two = "sources: {a: {kafka: {topic: a, fields: {x: int}}}, b: {kafka: {topic: b, fields: {x: int}}}}\nsink: console\nsteps: [{name: q, sql: "
	const into = "source: {kafka: a}\nsink: {delta: {table: t, "
	const table = "CREATE TABLE t (x INT) WITH ('connector' = 'kafka', 'topic' = 'a', 'format' = "
	for text, want := range map[string]string{
		two + "SELECT x FROM a}]":                                               "does not read the source b",
		two + "SELECT x FROM a JOIN input USING (x)}]":                          "either the table input or",
		two + "{key: x, query: SELECT x FROM a JOIN b USING (x)}}]":             "needs its source",
		into + "new_fields: columns, partition_by: day}}":                       "needs the type of day",
		into + "add_columns: true}}":                                            "new_fields: columns",
		"source: {kafka: {topic: a, format: avro, schema: '{'}}\nsink: console": "not valid JSON",
		table + "'avro'); SELECT * FROM t":                                      "'avro.schema'",
		table + "'protobuf-confluent'); INSERT INTO t SELECT 1":                 "only read",
	} {
		file := "j.sql"
		if !strings.HasPrefix(text, table) {
			file, text = "f.yaml", "flow: f\n"+text
		}
		if _, err := jobfile.Compile(t.Context(), builtin.Connectors(), file, []byte(text), jobfile.Options{}); !contains(err, want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

// weirInfer returns what the command prints, or its error.
func weirInfer(t *testing.T, in string, args ...string) string {
	var out bytes.Buffer
	cmd := topic.InferCommand()
	cmd.SilenceUsage = true
	cmd.SetIn(strings.NewReader(in))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(append([]string{}, args...))
	_ = cmd.ExecuteContext(t.Context())
	return out.String()
}

func TestInfer(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "in", "json")
	const a, b = `{"n":1,"at":"2026-01-01T00:00:00Z","o":{"a-b":[1],"from":true},"x":1}`, `{"n":1.5,"a b":null,"x":"s"}`
	const fields = "fields:\n  n: double\n  at: \"timestamp?\"\n  o: \"struct<`a-b`: array<long>, from: boolean>?\"\n  x: variant\n  \"a b\": \"variant?\"\n"
	file := filepath.Join(t.TempDir(), "a.json")
	rig.Check(t, os.WriteFile(file, []byte(" ["+a+",\n"+b+"]"), 0o600))
	w.Send("json", a, b)
	w.Send("in", "junk", w.Avro(placed, `{"id":1,"note":null}`), w.Avro(paid, `{"id":1,"at":1}`))
	for i, tt := range [][2]string{
		{weirInfer(t, a+"\n"+b), fields}, {weirInfer(t, "", file), fields}, {weirInfer(t, "", "--kafka", w.Addr, "--topic", "json"), fields},
		{weirInfer(t, "", "--kafka", w.Addr, "--topic", "in", "--registry", w.Registry),
			"format: avro\nfields:\n  id: integer\n  note: \"struct<string: string, long: long>?\"\n  at: \"timestamp?\"\n"},
		{weirInfer(t, "", "--kafka", w.Addr, "--topic", "in"), "check --registry"},
		{weirInfer(t, `{"op":"c","after":{"id":1}}`, "--debezium", "--sql"), "(\n  `id` bigint\n)"},
		{weirInfer(t, a, "-o", "json"), `"type": "timestamp"`},
		{weirInfer(t, a+" 7"), "1 of 2 records could not be used"}, {weirInfer(t, "a,b"), "no record"},
		{weirInfer(t, ""), "no record"}, {weirInfer(t, "{a"), "record 1: no JSON record"},
		{weirInfer(t, "Sales\n\na;b;c\n1,5;31.01.2026;007\n2;;x\n"),
			"format: csv\nfields:\n  a: double\n  b: \"date?\"\n  c: string\n"},
	} {
		if !contains(tt[0], tt[1]) {
			t.Errorf("case %d: got\n%s\nwant\n%s", i, tt[0], tt[1])
		}
	}
	want := []string{`{"n":1,"o":{"a-b":[1],"from":true}}`, `{"n":1.5,"o":null}`}
	w.StartText("f.yaml", declaredFlow("json", fields, "{delta: t}"))
	w.Expect("t", "n o", want...)
	w.StartText("j.sql", "CREATE TABLE s "+weirInfer(t, a+b, "--sql")+`WITH ('connector' = 'kafka', 'topic' = 'json', 'until_end' = 'true');
		CREATE TABLE u WITH ('connector' = 'delta', 'table' = 'u') AS SELECT * FROM s`)
	w.Expect("u", "n o", want...)
}

// declaredFlow returns a flow whose source has the settings that weir infer has proposed.
func declaredFlow(topic, proposal, sink string) string {
	return fmt.Sprintf("flow: declared-%s\nsteps: [select: '*']\nsinks: {out: %s}\nsource:\n kafka:\n  until_end: true\n  topic: %[1]s\n  %[3]s",
		topic, sink, strings.ReplaceAll(proposal, "\n", "\n  "))
}

func TestWarnsOfHiddenFields(t *testing.T) {
	const text = "flow: f\nsource: {kafka: {topic: a, fields: {s: 'struct<a: int>', n: int}, metadata: {k: key, _o: offset}}}\nsink: {delta: {table: t, new_fields: columns}}"
	d, err := jobfile.Compile(t.Context(), builtin.Connectors(), "f.yaml", []byte(text), jobfile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got := d.Warnings(); len(got) != 2 || !contains(got, "field s keeps only") || !contains(got, "call it _k") {
		t.Errorf("got %v", got)
	}
}
