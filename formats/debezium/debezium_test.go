package debezium

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/internal/logical"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// flatten returns the row of an event, followed by its types.
func flatten(event string) (string, error) {
	var d Decoder
	e, err := d.Parse(Value{JSON: []byte(event)})
	if err != nil {
		return "", err
	}
	var s column.Schema
	row, err := d.Flatten(&e)
	if types := e.Newest().Row.Types(); err == nil && types != nil {
		err = json.Unmarshal(types, &s)
	}
	return fmt.Sprintf("%s %s", row, s.Struct()), err
}

func TestFlatten(t *testing.T) {
	for event, want := range map[string]string{
		`{"schema":{"fields":[{"field":"after","fields":[{"field":"d","type":"array","items":{"type":"int32","name":"io.debezium.time.Date"}},
			{"field":"p","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2","connect.decimal.precision":"5"}}]}]},
			"payload":{"op":"c","after":{"d":[1,null],"p":"A+c="}}}`: `{"d":["1970-01-02",null],"p":9.99,"_change_type":"insert"} struct<d:array<date>,p:decimal(5,2)>`,
		`{"op":"d","before":{"id":1}}`: `{"id":1,"_change_type":"delete"}`,
		`{"op":"t"}`:                   `{"_change_type":"truncate"}`,
		`{"op":"d","before":null}`:     `no row in "before"`,
		`{"op":"m"}`:                   `"op" is "m"`,
		`{"id":1}`:                     "leave envelope out",
		`{"op":"u","after":{"a":"__debezium_unavailable_value"}}`: "field a: the event has a placeholder",
	} {
		if got := fmt.Sprint(flatten(event)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", event, got, want)
		}
	}
}

// The JSON values are those that Debezium 3.7 makes of the PostgreSQL numeric[] {1.5,-0.001}.
func TestVariableScaleDecimal(t *testing.T) {
	const event = `{"schema":{"fields":[{"field":"after","fields":[{"field":"n","type":"array","items":{"type":"struct","name":"%s"}}]}]},
		"payload":{"op":"c","after":{"n":[%s]}}}`
	for values, want := range map[string]string{
		`{"scale":1,"value":"Dw=="},{"scale":3,"value":"/w=="},null`: `["1.5","-0.001",null],"_change_type":"insert"} struct<n:array<string>>`,
		`{"scale":1}`: "is not a decimal",
	} {
		if got := fmt.Sprint(flatten(fmt.Sprintf(event, logical.VariableDecimal, values))); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", values, got, want)
		}
	}
}

// read returns the field x of an event. described is its schema, unless that is empty.
func read(d *Decoder, described, value string) string {
	event := `{"op":"c","after":{"x":` + value + `}}`
	if described != "" {
		event = `{"schema":{"fields":[{"field":"after","fields":[{"field":"x",` + described + `}]}]},"payload":` + event + `}`
	}
	b := column.NewBatch(column.NewSchema(d.Columns.fields...))
	e, err := d.Parse(Value{JSON: []byte(event)})
	if err == nil {
		_, err = d.Read(e.Newest().Row, jsoncodec.NewRowReader(b.Schema, nil), b)
	}
	if err != nil {
		return err.Error()
	}
	return record.Row{Batch: b}.String()
}

// The times of 2018 are the examples in the manual of Debezium's PostgreSQL connector.
func TestDeclaredTypes(t *testing.T) {
	timestamp, str, money := column.Of(column.KindTimestamp), column.Of(column.KindString), column.DecimalOf(10, 2)
	const named, decimal = `"name":"io.debezium.time.`, `"name":"` + connectDecimal + `","parameters":{"scale":"1"}`
	for _, tt := range []struct {
		column                           *column.Type
		described, encoding, value, want string
	}{
		{timestamp, "", "", "1529507596945", "2018-06-20 15:13:16.945"},
		{timestamp, "", "", "1529507596945104", "2018-06-20 15:13:16.945104"},
		{timestamp, "", "", "1529507596945104123", "2018-06-20 15:13:16.945104"},
		{timestamp, "", "", `"2018-06-20T15:13:16.945104+02:00"`, "2018-06-20 13:13:16.945104"},
		{timestamp, "", "", "253402300799000", "is ambiguous"},
		{timestamp, "", "timestamp-millis", "253402300799000", "9999-12-31 23:59:59"},
		{timestamp, named + `NanoTimestamp"`, "", "-1000", "1969-12-31 23:59:59.999999"},
		{column.Of(column.KindLong), named + `Timestamp"`, "", "5", ": 5}"},
		{column.Of(column.KindDate), "", "", "-1", "1969-12-31"},
		{str, named + `MicroTime"`, "", "60000000", "00:01:00"},
		{str, "", "time-millis", "60000", "00:01:00"},
		{column.DecimalOf(4, 4), "", "", `"CSo="`, "0.2346"},
		{money, "", "", `"/w=="`, "-0.01"},
		{money, "", "", `{"scale":1,"value":"Dw=="}`, "1.50"},
		{money, "", "", `"1234"`, "1234.00"},
		{money, "", "precise", `"1234"`, "-26588.24"},
		{money, decimal, "", `"1234"`, "-265882.40"},
	} {
		fields, encodings := []column.Field{column.Col("x", tt.column)}, map[string]string{}
		if tt.encoding != "" {
			encodings["x"] = tt.encoding
			if err := CheckEncoding(fields, "x", tt.encoding); err != nil {
				t.Error(err)
			}
		}
		d := &Decoder{Columns: NewColumns(fields, encodings, avro.Debezium)}
		if got := read(d, tt.described, tt.value); !strings.Contains(got, tt.want) {
			t.Errorf("%s as %s: got %s, want %s", tt.value, tt.column, got, tt.want)
		}
	}
	d := &Decoder{Columns: NewColumns([]column.Field{column.Col("x", money)}, nil, avro.Debezium)}
	if got := read(d, "", `"AQ=="`) + read(d, "", `"1234"`); !strings.Contains(got, "also Base64") {
		t.Errorf("digits after Base64 give %s", got)
	}
	d.Columns = NewColumns([]column.Field{column.Col("x", str)}, nil, avro.DebeziumV1)
	if got := read(d, named+`MicroTime"`, "5"); got != `{"x": "5"}` {
		t.Errorf("a released job reads %s", got)
	}
}

func TestPrecedes(t *testing.T) {
	for _, tt := range [][2]string{
		{`{"ts_ms":9,"lsn":1}`, `{"ts_ms":5,"lsn":2}`},
		{`{"ts_ms":5,"lsn":9}`, `{"ts_ms":9000000,"lsn":2}`},
		{`{"ts_ms":5,"lsn":9}`, `{"ts_ms":6,"lsn":null}`},
		{`{"file":"bin.000003","pos":900}`, `{"file":"bin.000004","pos":4}`},
		{`{"scn":"9"}`, `{"scn":"10"}`},
	} {
		a, b, beside := PositionOf([]byte(tt[0]), "t/0", 0), PositionOf([]byte(tt[1]), "t/1", 0), PositionOf([]byte(tt[1]), "t/0", 0)
		if !a.Precedes(&b) || b.Precedes(&a) || a.Precedes(&beside) {
			t.Errorf("%s and %s are not in their order", tt[0], tt[1])
		}
	}
}
