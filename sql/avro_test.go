package sql

import (
	"bytes"
	"errors"
	"math"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linkedin/goavro/v2"
)

// Files of Avro are tables with the types of their schema.
func TestAvro(t *testing.T) {
	t.Parallel()
	const schema = `{"type": "record", "name": "sale", "fields": [{"name": "id", "type": "long"}, {"name": "name", "type": ["null", "string"]}, {"name": "rate", "type": "double"},
		{"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}}, {"name": "day", "type": {"type": "int", "logicalType": "date"}},
		{"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-micros"}]}, {"name": "raw", "type": "bytes"}, {"name": "tags", "type": {"type": "array", "items": "string"}},
		{"name": "stock", "type": ["null", {"type": "map", "values": {"type": "record", "name": "place", "namespace": "x", "fields": [{"name": "n", "type": ["null", "long"]}, {"name": "key", "type": "bytes"}]}}]},
		{"name": "last", "type": ["null", "x.place"]}]}`
	dir := t.TempDir()
	for i, name := range []string{"a.avro", "b.avro"} {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		w, err := goavro.NewOCFWriter(goavro.OCFConfig{W: f, Schema: schema, CompressionName: "deflate"})
		if err != nil {
			t.Fatal(err)
		}
		row := map[string]any{"id": int64(9007199254740993 + i), "name": goavro.Union("string", "é\""), "rate": 1.5, "price": big.NewRat(150, 100), "day": time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC),
			"at": goavro.Union("long.timestamp-micros", time.Date(2026, 1, 31, 12, 0, 0, 123456000, time.UTC)), "raw": []byte{0, 255}, "tags": []any{"x"},
			"stock": goavro.Union("map", map[string]any{"a": map[string]any{"n": goavro.Union("long", int64(5)), "key": []byte{0, 'b'}}}), "last": goavro.Union("x.place", map[string]any{"n": nil, "key": []byte{1}})}
		if i == 1 {
			row["name"], row["at"], row["rate"], row["stock"], row["last"] = nil, nil, math.NaN(), nil, nil
		}
		if err := w.Append([]any{row}); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	s := begin(t, Options{Lake: t.TempDir()})
	got := ask(t, s, "select id, name, rate, price::varchar, day::varchar, epoch_us(at), hex(raw), tags[1], stock['a'].n, hex(stock['a'].key), hex(last.key) from '"+dir+"/*.avro' order by id")
	want := `9007199254740993|é"|1.5|1.50|2026-01-31|1769860800123456|00FF|x|5|0062|01 9007199254740994|<nil>|NaN|1.50|2026-01-31|<nil>|00FF|x|<nil>|<nil>|<nil>`
	if strings.Join(got, " ") != want {
		t.Errorf("%s, want %s", strings.Join(got, " "), want)
	}
	got = ask(t, s, "create table t.av as select tags, stock, last from '"+dir+"/a.avro'; select column_type from (describe t.av)")
	if want := `t.av is at version 0 VARCHAR[] MAP(VARCHAR, STRUCT(n BIGINT, "key" BLOB)) STRUCT(n BIGINT, "key" BLOB)`; strings.Join(got, " ") != want {
		t.Errorf("%s, want %s", strings.Join(got, " "), want)
	}
	if err := s.Run(t.Context(), "select * from '"+dir+"/none.avro'", &record{}); err == nil || !strings.Contains(err.Error(), "there is no file") {
		t.Errorf("%v", err)
	}
	lake := t.TempDir()
	ask(t, begin(t, Options{Lake: lake}), "create view gold.av as select name from '"+dir+"/a.avro'")
	if got, err := once(t, Options{Lake: lake}, "select * from gold.av"); err == nil || !strings.Contains(err.Error(), "--allow "+dir+"/a.avro") {
		t.Errorf("a view of others reads a file: %s, %v", got, err)
	}
	if got, err := once(t, Options{Lake: lake}, "select name from '"+dir+"/*.avro' intersect select * from gold.av"); err != nil || got != `é"` {
		t.Errorf("a file that is named gives %s, %v", got, err)
	}
}

// Files with two versions of a schema resolve to declared columns, to a table's, or to types that hold both.
func TestAvroSchemaVersions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, file := range map[string]struct {
		n, s string
		row  map[string]any
	}{
		"a.avro": {`"int"`, `"string"`, map[string]any{"n": 1, "s": "a"}},
		"b.avro": {`"long"`, `["long","string"]`, map[string]any{"n": 1 << 40, "s": goavro.Union("string", "b")}},
	} {
		var data bytes.Buffer
		schema := `{"type":"record","name":"R","fields":[{"name":"n","type":` + file.n + `},{"name":"s","type":` + file.s + `}]}`
		w, err := goavro.NewOCFWriter(goavro.OCFConfig{W: &data, Schema: schema})
		if err == nil {
			err = errors.Join(w.Append([]any{file.row}), os.WriteFile(filepath.Join(dir, name), data.Bytes(), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table t.loaded (n bigint, s string); copy into t.loaded from '"+dir+"' fileformat = avro")
	for _, query := range []string{
		"select n, s from t.loaded",
		"select n, s from read_files('" + dir + "', schema => 'n bigint, s string')",
		"select n, s.string from read_files('" + dir + "')",
	} {
		if got := strings.Join(ask(t, s, query+" order by n"), " "); got != "1|a 1099511627776|b" {
			t.Errorf("%s: got %s", query, got)
		}
	}
}

// A batch query applies Debezium's truncations as a job does.
func TestTruncatedChangelog(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "changes.json")
	events := `{"op":"c","after":{"id":1}}` + "\n" + `{"op":"t"}` + "\n" + `{"op":"c","after":{"id":2}}` + "\n"
	if err := os.WriteFile(path, []byte(events), 0o600); err != nil {
		t.Fatal(err)
	}
	got := ask(t, begin(t, newWorld(t).options()), "create temporary table c (id int primary key) with "+
		"('connector' = 'filesystem', 'format' = 'debezium-json', 'path' = '"+path+"'); select sum(id)::int from c")
	if got[len(got)-1] != "2" {
		t.Errorf("got %s", got)
	}
}
