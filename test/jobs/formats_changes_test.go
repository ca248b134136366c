package jobs

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linkedin/goavro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/test/rig"
)

// avroRecord returns the schema of a record with pairs of names and types.
func avroRecord(name string, pairs ...string) string {
	var fields []string
	for pair := range slices.Chunk(pairs, 2) {
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":%s}`, pair[0], pair[1]))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

// A job waits for delta.enableTypeWidening, and then stores each row once. A value that no column can hold is a bad record.
func TestColumnsFollowAvroSchemas(t *testing.T) {
	t.Parallel()
	schema := func(number, text string) string {
		list := `{"type":"array","items":` + number + `}`
		return avroRecord("R", "id", `"int"`, "n", number, "o", avroRecord("O", "a", list), "s", text)
	}
	narrow, wide := schema(`"int"`, `"string"`), schema(`"long"`, `["bytes","boolean"]`)
	w := newWorld(t, "in")
	w.Send("in", w.Avro(narrow, `{"id":1,"n":1,"o":{"a":[1]},"s":"a"}`))
	w.StartText("f.yaml", `flow: f
source: {kafka: {topic: in, format: avro, fields: {id: int}, metadata: {_offset: offset}}}
sinks:
  all: {delta: {table: t, new_fields: columns}}
  keyed: {delta: {table: u, key: id, newest_by: _offset, new_fields: columns,
    properties: {delta.enableTypeWidening: "true"}}}
errors: {delta: {table: errors}}`)
	want := []string{`{"n":1,"o":{"a":[1]},"s":"a"}`}
	w.Expect("t", "n o s", want...)
	w.Expect("u", "n o s", want...)
	w.Send("in", w.Avro(wide, `{"id":2,"n":2,"o":{"a":[]},"s":{"bytes":"b"}}`))
	want = append(want, `{"n":2,"o":{"a":[]},"s":"b"}`)
	w.Expect("t", "n o s", want...)

	w.Send("in", w.Avro(narrow, `{"id":3,"n":3,"o":{"a":[]},"s":"c"}`),
		w.Avro(wide, `{"id":4,"n":3000000000,"o":{"a":[4000000000]},"s":{"bytes":"d"}}`),
		w.Avro(wide, `{"id":5,"n":5,"o":{"a":[]},"s":{"boolean":true}}`))
	w.cluster.Eventually("the problem", func() bool {
		j := w.cluster.Job(w.job)
		return contains(fmt.Sprint(j.Reason, j.Trouble), "delta.enableTypeWidening")
	})
	table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(filepath.Join(w.Lake, "t")), deltalake.TableOptions{})
	rig.Check(t, err)
	_, err = table.SetProperties(t.Context(), map[string]*string{"delta.enableTypeWidening": new("true")})
	rig.Check(t, err)
	w.restarts = math.MaxInt
	want = append(want, `{"n":3,"o":{"a":[]},"s":"c"}`, `{"n":3000000000,"o":{"a":[4000000000]},"s":"d"}`)
	for _, name := range []string{"t", "u"} {
		w.Expect(name, "n o s", want...)
		w.ExpectColumns(name, "id:integer,_offset:long,_rescued:string,n:long,o:struct<a:array<long>>,s:string")
	}
	w.Expect("errors", "step", `{"step":"all"}`, `{"step":"keyed"}`)
	changes := w.cluster.Table("t").Schema().Fields[4].Type.Fields[0].Metadata["delta.typeChanges"]
	if string(changes) != `[{"fieldPath":"element","fromType":"integer","toType":"long"}]` {
		t.Errorf("the type changes are %s", changes)
	}
}

func TestAvroReaderSchema(t *testing.T) {
	t.Parallel()
	old := avroRecord("R", "title", `"bytes"`)
	latest := avroRecord("R", "name", `"string","aliases":["title"]`, "n", `"long","default":7`)
	w := newWorld(t, "in")
	_, _, err := w.registry.RegisterSchema("in-value", sr.Schema{Schema: latest})
	rig.Check(t, err)
	w.Send("in", w.Avro(old, `{"title":"a"}`), w.Avro(latest, `{"name":"b","n":1}`))
	want := []string{`{"name":"a","n":7}`, `{"name":"b","n":1}`}
	w.StartText("f.yaml", `flow: f
source: {kafka: {topic: in, until_end: true, format: avro, reader_schema: latest, metadata: {_v: value}}}
sink: {delta: {table: t, new_fields: columns}}`)
	w.Expect("t", "name n", want...)
	w.Expect("t", "_v", fmt.Sprintf(`{"_v":%q}`, want[0]), fmt.Sprintf(`{"_v":%q}`, want[1]))
	files := "CREATE TABLE f (name STRING, n BIGINT) WITH ('connector' = 'filesystem', 'format' = 'avro', 'path' = '" +
		t.TempDir() + "');"
	w.StartText("a.sql", files+`CREATE TABLE s (name STRING, n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'in',
		'until_end' = 'true', 'format' = 'avro-confluent', 'avro-confluent.schema' = '`+latest+`');
		INSERT INTO f SELECT * FROM s`)
	w.Finish()
	w.StartText("b.sql", files+`CREATE TABLE u WITH ('connector' = 'delta', 'table' = 'u') AS SELECT * FROM f`)
	w.Expect("u", "", want...)
}

// A truncation removes what precedes it in the database's log, whether another partition is ahead of it or behind.
func TestDebeziumTruncate(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "in")
	send := func(partition int32, op, table string, id, lsn int) {
		const event = `{"op":%q,"after":{"id":%d,"price":"A+c=","day":1},"source":{"table":%q,"ts_ms":1,"lsn":%d}}`
		w.Produce(&kgo.Record{Topic: "in", Partition: partition, Value: fmt.Appendf(nil, event, op, id, table, lsn)})
	}
	w.StartText("f.yaml", `flow: f
source: {kafka: {topic: in, envelope: debezium, primary_key: id, fields: {id: int, price: "decimal(5,2)", day: date}}}
sink: {delta: {table: t, key: id, new_fields: rescue}}`)
	flow := w.job
	w.StartText("j.sql", `CREATE TABLE s (id INT PRIMARY KEY, price DECIMAL(5,2), day DATE)
		WITH ('connector' = 'kafka', 'topic' = 'in', 'format' = 'debezium-json', 'debezium-json.apply-truncates' = 'true');
		CREATE MATERIALIZED VIEW v AS SELECT * FROM s`)
	view := w.job
	expect := func(ids ...int) {
		t.Helper()
		var rows []string
		for _, id := range ids {
			rows = append(rows, fmt.Sprintf(`{"id":%d,"price":9.99,"day":"1970-01-02"}`, id))
		}
		w.job = view
		w.Expect("v", "id price day", rows...)
		w.job = flow
		w.Expect("t", "id price day", rows...)
	}
	send(0, "c", "a", 1, 1)
	send(1, "c", "a", 2, 2)
	send(1, "c", "b", 3, 3)
	send(1, "c", "a", 4, 11)
	expect(1, 2, 3, 4)
	w.Restart()
	send(0, "t", "a", 0, 10)
	expect(3, 4)
	send(0, "t", "a", 0, 20)
	expect(3)
	send(1, "c", "a", 5, 19)
	send(1, "c", "a", 2, 21)
	expect(2, 3)
}

func TestWarnsOfChangelogWithoutKey(t *testing.T) {
	const text = `CREATE TABLE s (id INT) WITH ('connector' = 'kafka', 'topic' = 'a', 'format' = 'debezium-json');
		CREATE MATERIALIZED VIEW v AS SELECT * FROM s`
	d, err := jobfile.Compile(t.Context(), builtin.Connectors(), "j.sql", []byte(text), jobfile.Options{})
	rig.Check(t, err)
	if got := d.Warnings(); len(got) != 1 || !contains(got, "has no key") {
		t.Errorf("got %v", got)
	}
}

// A container file gives the same rows from a folder and over HTTP, and weir infer has its types.
func TestAvroFileEverywhere(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t), t.TempDir()
	write := func(name, n, s string, row map[string]any) {
		var file bytes.Buffer
		const clock = `{"type":"int","logicalType":"time-millis"}`
		out, err := goavro.NewOCFWriter(goavro.OCFConfig{W: &file, Schema: avroRecord("R", "n", n, "s", s, "at", clock)})
		rig.Check(t, err)
		rig.Check(t, errors.Join(out.Append([]any{row}), os.WriteFile(filepath.Join(dir, name), file.Bytes(), 0o600)))
	}
	write("a.avro", `"int"`, `"bytes"`, map[string]any{"n": 1, "s": []byte("Oslo"), "at": time.Second})
	write("b.avro", `"long"`, `["long","string"]`, map[string]any{"n": 1 << 40, "s": goavro.Union("string", "b"), "at": time.Hour})
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	const rest = ", format: avro, fields: {n: long, s: string, at: string}}}\nsteps: [select: '*']\nsink: {delta: "
	want := []string{`{"n":1,"s":"Oslo","at":"00:00:01"}`, `{"n":1099511627776,"s":"b","at":"01:00:00"}`}
	w.StartText("f.yaml", "flow: f\nsource: {files: {path: "+dir+rest+"f}")
	w.Expect("f", "", want...)
	w.StartText("h.yaml", "flow: h\nsource: {http: {url: '"+server.URL+"/a.avro'"+rest+"h}")
	w.Expect("h", "", want[0])
	if got := weirInfer(t, "", filepath.Join(dir, "a.avro")); !contains(got, "format: avro\nfields:\n  n: integer\n  s: binary") {
		t.Errorf("weir infer prints %s", got)
	}
}
