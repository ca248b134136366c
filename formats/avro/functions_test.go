package avro

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
)

// evaluate computes an expression for some values of the binary column b. $S in it stands for a schema.
func evaluate(t *testing.T, source, schema string, values ...[]byte) (*column.Vector, error) {
	t.Helper()
	in := column.NewBatch(column.NewSchema(column.Col("b", column.Of(column.KindBinary))))
	for _, v := range values {
		in.Columns[0].AppendBytes(v)
		in.Len++
	}
	x, err := syntax.ParseExpr(strings.ReplaceAll(source, "$S", "'"+schema+"'"), syntax.Spark)
	check(t, err)
	e, err := dialect.Spark.Expr(x, in.Schema)
	if err != nil {
		return nil, err
	}
	p, err := e.Compile(in.Schema, expr.ANSI)
	if err != nil {
		return nil, err
	}
	v, err := p.Column(in, p.Type(), "v")
	if err == nil {
		check(t, v.Check(""))
	}
	return v, err
}

func TestFunctions(t *testing.T) {
	const (
		order = `{"type":"record","name":"o","fields":[{"name":"id","type":"long"},` +
			`{"name":"tags","type":{"type":"array","items":"string"}},{"name":"n","type":["null","int"],"default":null}]}`
		list       = `{"type":"record","name":"l","fields":[{"name":"next","type":["null","l"]}]}`
		union      = `["null","int","string"]`
		decode     = "to_json(array(from_avro(b, $S)))"
		permissive = "to_json(array(from_avro(b, $S, map('mode', 'permissive'))))"
	)
	for _, c := range []struct{ source, schema, values, want string }{
		{decode, order, "0e02026100020a", `[{"id":7,"tags":["a"],"n":5}]`},
		{decode, order, "0e0402610a", "does not have the Avro schema"},
		{decode, `"long"`, "0e0e", "1 bytes follow the value"},
		{decode, `"string"`, "02ff", "UTF-8"},
		{decode, `["long","null"]`, "000e 02", "[7] [null]"},
		{decode, union, "00 020e 040261", `[null] [{"int":7}] [{"string":"a"}]`},
		{decode, list, "0200", `[{"next":{"next":null}}]`},
		{decode, `"nothing"`, "00", "nothing"},
		{decode, `"long"}, {"name": "x", "type": "long"`, "0000", "schema"},
		// A bad value leaves nothing in the rows around it, also if it fails after its first elements.
		{permissive, order, "02000200 0e04026102ff0000 0e04 0402026200020a",
			`[{"id":1,"tags":[],"n":0}] [{}] [{}] [{"id":2,"tags":["b"],"n":5}]`},
		{permissive, `"long"`, "ff 0e", "[null] [7]"},
		{"from_avro(nullif(b, b), $S) IS NULL", order, "00", "true"},
		{"from_avro(b, $S, map('mode', 'dropmalformed'))", order, "00", "PERMISSIVE or FAILFAST"},
		{"from_avro(b, $S, map('avroSchema', $S))", order, "00", "does not support the option avroSchema"},
		{"from_avro(b, string(b))", "", "00", "constant"},

		{"hex(to_avro(named_struct('tags', array('a', 'b'), 'id', 7), $S))", order, "00", "0E04026102620000"},
		{"hex(to_avro(from_avro(b, $S), $S))", union, "020e", "cast it"},
		{"hex(to_avro(length(b), $S))", union, "00", "0202"},
		{"to_avro(nullif(b, b), $S) IS NULL", `["null","bytes"]`, "00", "true"},
		{"to_avro(bigint(NULL), $S) IS NULL", `"long"`, "00", "true"},
		{"to_avro(named_struct('id', nullif(1, 1), 'tags', array('a')), $S)", order, "00", "it is null"},
		{"to_avro(named_struct('id', 1), $S)", order, "00", "field tags has no default"},
		{"to_avro(length(b) * 3000000000, $S)", `"int"`, "00", "does not fit"},
		{"to_avro('a', $S)", `"long"`, "00", "cast it"},
		{"to_avro(INTERVAL '1' DAY, $S)", `"string"`, "00", "cast it"},
	} {
		var values [][]byte
		for text := range strings.FieldsSeq(c.values) {
			v, err := hex.DecodeString(text)
			check(t, err)
			values = append(values, v)
		}
		v, err := evaluate(t, c.source, c.schema, values...)
		var got []string
		for i := 0; err == nil && i < v.Len; i++ {
			x, _ := v.NestedAt(i)
			got = append(got, x.Text())
		}
		if strings.Join(got, " ") != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s with %s for %s: got %s (%v), want %s", c.source, c.schema, c.values, got, err, c.want)
		}
	}
}

// from_avro gives the values that fastavro has encoded, and to_avro gives fastavro's bytes for them.
func TestFunctionsAgainstFastavro(t *testing.T) {
	testenv.Part(t, "kafka")
	cmd := exec.CommandContext(t.Context(), testenv.Python(t), "testdata/functions.py", *seed, "500")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	check(t, err)
	for line := range bytes.Lines(out) {
		var c struct {
			Schema  string
			Encoded [][]byte
			Rows    []string
		}
		check(t, json.Unmarshal(line, &c))
		decoded, err := evaluate(t, "from_avro(b, $S)", c.Schema, c.Encoded...)
		check(t, err)
		encoded, err := evaluate(t, "to_avro(from_avro(b, $S), $S)", c.Schema, c.Encoded...)
		check(t, err)
		columns := column.NewSchema(column.Col("v", decoded.Type))
		rows := &column.Batch{Schema: columns, Columns: []*column.Vector{decoded}, Len: decoded.Len}
		for i, data := range c.Encoded {
			got, want := textOf(t, rows.Slice(i, i+1)), readJSON(t, []byte(c.Rows[i]), columns)
			if got != want || encoded.Null(i) != decoded.Null(i) || !decoded.Null(i) && !bytes.Equal(encoded.Bytes(i), data) {
				t.Errorf("%s:\n got %s and %x\nwant %s and %x", c.Schema, got, encoded.Bytes(i), want, data)
			}
			// Half of a value is never a value.
			_, err := evaluate(t, "from_avro(b, $S)", c.Schema, data[:len(data)/2])
			if err == nil {
				t.Errorf("%s: the first half of %x is decoded", c.Schema, data)
			}
		}
	}
}
