package jobs

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sendKeyed writes a record to a partition of the topic "in". Without a value it is a tombstone.
func (w *world) sendKeyed(partition int32, at time.Time, key, value string) {
	r := &kgo.Record{Topic: "in", Partition: partition, Timestamp: at, Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	w.Produce(r)
}

// The older records of the keys arrive last, as they may in a replay of a topic that has gained a partition.
func TestAKeyedTableHasTheNewestRecordAcrossPartitions(t *testing.T) {
	t.Parallel()
	now := time.Now()
	upsert := func(w *world, partition int32, age, id int, plan string) {
		value := fmt.Sprintf(`{"id":%d,"plan":%q}`, id, plan)
		if plan == "" {
			value = ""
		}
		w.sendKeyed(partition, now.Add(-time.Duration(age)*time.Second), fmt.Sprintf(`{"id":%d}`, id), value)
	}
	event := func(w *world, partition int32, age, id int, plan string) { // the times of its records are misleading
		op, side := "u", "after"
		if plan == "" {
			op, side = "d", "before"
		}
		const text = `{"op":%q,%q:{"id":%d,"plan":%q},"source":{"ts_ms":1,"lsn":%d}}`
		at := now.Add(time.Duration(age) * time.Second)
		w.sendKeyed(partition, at, fmt.Sprintf(`{"id":%d}`, id), fmt.Sprintf(text, op, side, id, plan, 100-age))
	}
	view := func(options string) string {
		return "CREATE TABLE s (id INT PRIMARY KEY, plan STRING) WITH ('topic' = 'in', " + options + ");" +
			"CREATE MATERIALIZED VIEW t AS SELECT * FROM s"
	}
	const debezium = "'connector' = 'kafka', 'format' = 'debezium-json', 'debezium-json.apply-truncates' = "
	for _, tt := range []struct {
		name, file, text string
		send             func(w *world, partition int32, age, id int, plan string)
	}{
		{"upserts", "j.sql", view("'connector' = 'upsert-kafka', 'key.format' = 'json', 'value.format' = 'json'"), upsert},
		{"events", "j.sql", view(debezium + "'false'"), event},
		{"events with truncations", "j.sql", view(debezium + "'true'"), event},
		{"a flow", "f.yaml", "flow: f\nsink: {delta: {table: t, key: id, new_fields: rescue}}\n" +
			"source: {kafka: {topic: in, envelope: debezium, primary_key: id, fields: {id: int, plan: string}}}", event},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t, "in")
			w.StartText(tt.file, tt.text)
			tt.send(w, 1, 5, 1, "")
			tt.send(w, 1, 5, 2, "paid")
			tt.send(w, 1, 5, 3, "paid")
			w.Expect("t", "id plan", `{"id":2,"plan":"paid"}`, `{"id":3,"plan":"paid"}`)
			w.Restart()
			tt.send(w, 0, 9, 1, "trial")
			tt.send(w, 0, 9, 2, "trial")
			tt.send(w, 0, 8, 2, "")
			tt.send(w, 0, 1, 3, "gold")
			w.Expect("t", "id plan", `{"id":2,"plan":"paid"}`, `{"id":3,"plan":"gold"}`)
		})
	}
}

// Compaction has left only the tombstone of a delete.
func TestATombstoneDeletesInDebeziumsFormats(t *testing.T) {
	t.Parallel()
	day := `{"type":"int","connect.name":"io.debezium.time.Date"}`
	avroEvent := avroRecord("Envelope", "after", avroRecord("Value", "day", day), "op", `"string"`)
	inJSON := func(_ *world, n int) string { return fmt.Sprintf(`{"op":"c","after":{"day":%d}}`, n) }
	inAvro := func(w *world, n int) string { return w.Avro(avroEvent, inJSON(w, n)) }
	text := func(key string) func(*world) string { return func(*world) string { return key } }
	avroKey := func(w *world) string { return w.Avro(avroRecord("Key", "day", day), `{"day":1}`) }
	view := func(options string) string {
		return "CREATE TABLE s (day DATE PRIMARY KEY) WITH ('connector' = 'kafka', 'topic' = 'in', " + options + ");" +
			"CREATE MATERIALIZED VIEW t AS SELECT * FROM s"
	}
	flow := func(format string) string {
		return "flow: f\nsink: {delta: {table: t, key: day, new_fields: rescue}}\n" +
			"source: {kafka: {topic: in, envelope: debezium, fields: {day: date}, format: " + format + "}}"
	}
	const format = "'format' = 'debezium-json'"
	const withSchema = `{"schema":{"type":"struct","fields":[{"type":"int32","name":"io.debezium.time.Date",` +
		`"field":"day"}]},"payload":{"day":1}}`
	for _, tt := range []struct {
		name, file, text string
		insert           func(w *world, day int) string
		key              func(*world) string
	}{
		{"JSON", "j.sql", view(format), inJSON, text(`{"day":1}`)},
		{"a key with its schema", "j.sql", view(format + ", 'debezium-json.apply-truncates' = 'true'"), inJSON, text(withSchema)},
		{"a declared key", "j.sql", view(format + ", 'key.format' = 'csv', 'key.fields' = 'day'"), inJSON, text("1970-01-02")},
		{"Avro", "j.sql", view("'format' = 'debezium-avro-confluent'"), inAvro, avroKey},
		{"a flow", "f.yaml", flow("json"), inJSON, text(withSchema)},
		{"a flow of Avro", "f.yaml", flow("avro"), inAvro, avroKey},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t, "in")
			w.StartText(tt.file, tt.text)
			w.sendKeyed(0, time.Now(), tt.key(w), tt.insert(w, 1))
			w.Send("in", tt.insert(w, 2))
			w.Expect("t", "day", `{"day":"1970-01-02"}`, `{"day":"1970-01-03"}`)
			w.sendKeyed(0, time.Now(), tt.key(w), "")
			w.Expect("t", "day", `{"day":"1970-01-03"}`)
		})
	}
}
