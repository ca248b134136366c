package sql

import (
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
