package statetable

import (
	"bytes"
	"math"
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stored returns the type and the bytes that a job's codec has for a value.
func stored[T any](t *testing.T, v T) (*valueType, []byte) {
	t.Helper()
	c, err := codec.Of(reflect.TypeFor[T]())
	must(t, err)
	typ, err := parseSchema(c.Schema())
	must(t, err)
	b, err := c.Append(nil, unsafe.Pointer(&v))
	must(t, err)
	return typ, b
}

func decoded(t *testing.T, typ *valueType, b []byte) any {
	t.Helper()
	r := reader{rest: b}
	v := r.value(typ, 0)
	must(t, r.end())
	return v
}

type tree struct {
	Label    string
	Children []tree
}

type everything struct {
	Flag     bool
	Small    int8
	Big      uint64
	Single   float32
	Double   float64
	Text     string
	Bytes    []byte
	ID       [2]byte
	At       time.Time
	Price    dataflow.Decimal
	Pointer  *[]int
	Pair     [2]string
	ByName   map[string]*float64
	ByStruct map[struct{ A, B int }]dataflow.Decimal
	Nothing  struct{}
	Tree     *tree
}

// Values come back from a table with the very bytes that the job's codec wrote, whichever form their columns take.
func TestValuesSurviveATable(t *testing.T) {
	dec, half, none := dataflow.MustParseDecimal, 0.5, []int(nil)
	plain := everything{
		true, -8, math.MaxUint64, 0.1, math.Inf(-1), "text", []byte{}, [2]byte{1, 2}, time.Unix(1e9, 5000), dec("1.50"), &none, [2]string{"a", ""},
		map[string]*float64{"bb": &half, "c": nil, "a": &half}, map[struct{ A, B int }]dataflow.Decimal{{1, -2}: dec("3"), {0, 0}: dec("4")},
		struct{}{}, &tree{"root", []tree{{"leaf", []tree{{"deep", nil}}}}},
	}
	odd := everything{Text: "\xff", At: time.Unix(-5, 1), Price: dec("-0.001"), ByName: map[string]*float64{}}
	wide := everything{Price: dec("99999999999999999999999999999999999999")}
	for _, tt := range []struct {
		values []everything
		want   map[string]string
	}{
		{[]everything{plain}, map[string]string{"text": "string", "at": "timestamp", "price": "decimal(38,2)", "by_name": "map<string,double>", "small": "integer"}},
		{[]everything{plain, odd, {}}, map[string]string{"text": "binary", "at": "struct<value:timestamp,nanos:integer>", "price": "struct<value:decimal(38,3),scale:integer>"}},
		{[]everything{plain, wide}, map[string]string{"price": "string"}},
	} {
		typ, _ := stored(t, plain)
		shape := formOf(typ, nil)
		var rows [][]byte
		for _, v := range tt.values {
			_, b := stored(t, v)
			rows = append(rows, b)
			must(t, shape.observe(decoded(t, typ, b)))
		}
		all := column.NewVector(shape.columnType())
		for _, b := range rows {
			shape.append(all, decoded(t, typ, b))
		}
		batch := &column.Batch{Schema: column.NewSchema(all.Type.Fields...), Columns: all.Children, Len: all.Len}
		for name, want := range tt.want {
			if got := batch.Column(name).Type.String(); got != want {
				t.Errorf("column %s is %s, want %s", name, got, want)
			}
		}
		table := tableOf(t, batch)
		must(t, checkFields(typ, table.Schema().Fields))
		for back, err := range table.Scan(t.Context(), deltalake.ScanOptions{}) {
			must(t, err)
			for i := range back.Len {
				v, err := coerce(typ, cell(&column.Vector{Type: back.Schema.Struct(), Children: back.Columns}, i))
				must(t, err)
				if !bytes.Equal(appendValue(nil, typ, v), rows[0]) {
					t.Errorf("got %s\nwant %s", appendJSON(nil, typ, v), appendJSON(nil, typ, decoded(t, typ, rows[0])))
				}
				rows = rows[1:]
			}
		}
		if len(rows) > 0 {
			t.Errorf("%d rows are lost", len(rows))
		}
	}
}

func tableOf(t *testing.T, b *column.Batch) *deltalake.Snapshot {
	t.Helper()
	table, err := deltalake.CreateFrom(t.Context(), deltalake.NewMemoryStore(nil), deltalake.CreateOptions{Schema: b.Schema}, deltalake.Batches(b), deltalake.WriteOptions{})
	must(t, err)
	return table.Latest()
}

// A value of an older schema is read as the job's codec reads it.
func TestOlderSchemas(t *testing.T) {
	type before struct {
		Count   int32
		Cents   int64
		Ratio   float32
		Name    string
		Tags    []string
		Gone    bool
		Visits  map[string]int32
		Comment string
	}
	type now struct {
		Added   [2]time.Time
		Count   *float64
		Cents   dataflow.Decimal
		Ratio   float64
		Title   string `weir:"title,was=name"`
		Tags    *[]string
		Visits  map[string]uint64
		Comment []byte
	}
	from, old := stored(t, before{3, -150, 0.1, "anna", []string{"x"}, true, map[string]int32{"a": 1}, "hello"})
	oldCodec, err := codec.Of(reflect.TypeFor[before]())
	must(t, err)
	jobCodec, _, err := codec.NewStateCodec(reflect.TypeFor[now](), []string{oldCodec.Schema()})
	must(t, err)
	row := append([]byte{0}, old...)
	var seen now
	must(t, jobCodec.Decode(row, unsafe.Pointer(&seen), nil))
	to, want := stored(t, seen)

	s := &namedState{stored: []*valueType{from, to}, current: 1}
	got, err := s.decode(row)
	must(t, err)
	if !bytes.Equal(appendValue(nil, to, got), want) {
		t.Errorf("got %s\nwant %s", appendJSON(nil, to, got), appendJSON(nil, to, decoded(t, to, want)))
	}
	for n := range row {
		if _, err := s.decode(row[:n]); err == nil {
			t.Errorf("a row that is cut at %d of %d bytes is taken", n, len(row))
		}
	}
}
