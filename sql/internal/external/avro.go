package external

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/linkedin/goavro/v2"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// DuckDB does not read Avro here: files of it are first written as JSON, which it reads with the types
// that their schema says.

// An avroField is a field of an Avro record.
type avroField struct {
	Name string          `json:"name"`
	Type json.RawMessage `json:"type"`
}

type avroType struct {
	Type      json.RawMessage `json:"type"`
	Logical   string          `json:"logicalType"`
	Precision int             `json:"precision"`
	Scale     int             `json:"scale"`
	Name      string          `json:"name"`
	Namespace string          `json:"namespace"`
	Items     json.RawMessage `json:"items"`  // of an array
	Values    json.RawMessage `json:"values"` // of a map
	Fields    []avroField     `json:"fields"` // of a record
}

// An avroShape says how values of an Avro type become DuckDB's.
type avroShape struct {
	as     string                // DuckDB's type
	union  bool                  // values other than null come in a map, with the name of their type
	elem   *avroShape            // of an array or map
	fields map[string]*avroShape // of a record
}

// avroKinds are DuckDB's types for Avro's simple ones.
var avroKinds = map[string]string{
	"boolean": "BOOLEAN", "int": "INTEGER", "long": "BIGINT", "float": "FLOAT", "double": "DOUBLE", "string": "VARCHAR", "bytes": "BLOB", "fixed": "BLOB", "enum": "VARCHAR",
	"int.date": "DATE", "long.timestamp-millis": "TIMESTAMPTZ", "long.timestamp-micros": "TIMESTAMPTZ", "string.uuid": "UUID", "int.time-millis": "TIME", "long.time-micros": "TIME",
}

// avroNames are the types of a schema that have names, by which it may use them again.
type avroNames map[string]*avroShape

// shape reads a type. A union with null is the other type; other unions are JSON, and so is a
// record within itself.
func (n avroNames) shape(of json.RawMessage) *avroShape {
	var name string
	if json.Unmarshal(of, &name) == nil {
		if known := n[name]; known != nil {
			same := *known
			return &same
		}
		return &avroShape{as: cmp.Or(avroKinds[name], "JSON")}
	}
	var union []json.RawMessage
	if json.Unmarshal(of, &union) == nil {
		union = slices.DeleteFunc(union, func(t json.RawMessage) bool { return string(t) == `"null"` })
		if len(union) != 1 {
			return &avroShape{as: "JSON"}
		}
		inner := *n.shape(union[0])
		inner.union = true
		return &inner
	}
	var t avroType
	if json.Unmarshal(of, &t) != nil {
		return &avroShape{as: "JSON"}
	}
	if json.Unmarshal(t.Type, &name) != nil {
		return n.shape(t.Type)
	}
	out := &avroShape{as: "JSON"}
	if t.Name != "" {
		n[t.Name], n[t.Namespace+"."+t.Name] = out, out
	}
	made := avroShape{as: cmp.Or(avroKinds[name+"."+t.Logical], avroKinds[name], "JSON")}
	switch {
	case t.Logical == "decimal" && t.Precision <= 38:
		made.as = fmt.Sprintf("DECIMAL(%d, %d)", t.Precision, t.Scale)
	case name == "array":
		made.elem = n.shape(t.Items)
		made.as = made.elem.as + "[]"
	case name == "map":
		made.elem = n.shape(t.Values)
		made.as = "MAP(VARCHAR, " + made.elem.as + ")"
	case name == "record" && len(t.Fields) > 0:
		made.fields = map[string]*avroShape{}
		cols := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			inner := n.shape(f.Type)
			made.fields[f.Name], cols[i] = inner, sqltext.Ident(f.Name)+" "+inner.as
		}
		made.as = "STRUCT(" + strings.Join(cols, ", ") + ")"
	}
	*out = made
	return out
}

// value makes a value one that JSON holds.
func (of *avroShape) value(v any) any {
	if of.as == "JSON" {
		return v
	}
	if m, ok := v.(map[string]any); ok && of.union {
		for _, inner := range m {
			v = inner
		}
	}
	switch v := v.(type) {
	case map[string]any:
		for k, x := range v {
			v[k] = cmp.Or(of.fields[k], of.elem).value(x)
		}
	case []any:
		for i, x := range v {
			v[i] = of.elem.value(x)
		}
	case []byte:
		var b strings.Builder
		for _, c := range v {
			fmt.Fprintf(&b, `\x%02X`, c) // as DuckDB reads a BLOB
		}
		return b.String()
	case time.Time:
		if of.as == "DATE" {
			return v.UTC().Format(time.DateOnly)
		}
		return v.UTC().Format("2006-01-02 15:04:05.000000Z")
	case time.Duration:
		return time.Time{}.Add(v).Format("15:04:05.000000")
	case *big.Rat:
		return strings.TrimSuffix(strings.TrimRight(v.FloatString(38), "0"), ".")
	case float32, float64:
		return fmt.Sprint(v) // NaN, too
	}
	return v
}

// Avro returns a query for the Avro files that a pattern names. It replaces the copies of an earlier call with the
// same number.
func (e *Reader) Avro(ctx context.Context, pattern string, number int) (string, error) {
	if e.db.Confined {
		return "", errors.New("this server keeps to the lake and reads no files")
	}
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		return "", fmt.Errorf("there is no file %s", pattern)
	}
	var parts []string
	for i, name := range files {
		if !e.db.Reaches(name) {
			return "", duck.NotAllowed(name)
		}
		text, err := e.avroFile(ctx, name, fmt.Sprintf("avro-%d-%d.json", number, i))
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " UNION ALL BY NAME "), nil
}

func (e *Reader) avroFile(ctx context.Context, name, to string) (string, error) {
	in, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	r, err := goavro.NewOCFReader(bufio.NewReader(in))
	if err != nil {
		return "", err
	}
	var schema struct {
		Fields []avroField `json:"fields"`
	}
	if err := json.Unmarshal([]byte(r.Codec().Schema()), &schema); err != nil || len(schema.Fields) == 0 {
		return "", errors.New("its values are no records, and so no rows")
	}
	types, names := map[string]*avroShape{}, avroNames{}
	var read, cols []string
	for _, f := range schema.Fields {
		of := names.shape(f.Type)
		types[f.Name] = of
		from := sqltext.Rewrite(of.as, func(t syntax.Token, written string) string {
			if t.Kind == syntax.WordToken && t.Text == "BLOB" {
				return "VARCHAR"
			}
			return written
		})
		col := sqltext.Ident(f.Name)
		if from != of.as {
			col = "CAST(" + col + " AS " + of.as + ") AS " + col
		}
		read, cols = append(read, sqltext.Literal(f.Name)+": "+sqltext.Literal(from)), append(cols, col)
	}
	to = filepath.Join(e.db.Temp, to)
	out, err := os.Create(to)
	if err != nil {
		return "", err
	}
	defer out.Close()
	w := bufio.NewWriter(out)
	for r.Scan() && ctx.Err() == nil {
		v, err := r.Read()
		if err != nil {
			return "", err
		}
		row, _ := v.(map[string]any)
		for k, x := range row {
			row[k] = types[k].value(x)
		}
		if err := json.NewEncoder(w).Encode(row); err != nil {
			return "", err
		}
	}
	if err := errors.Join(r.Err(), ctx.Err(), w.Flush()); err != nil {
		return "", err
	}
	return fmt.Sprintf("SELECT %s FROM read_json(%s, format = 'newline_delimited', columns = {%s})",
		strings.Join(cols, ", "), sqltext.Literal(to), strings.Join(read, ", ")), nil
}
