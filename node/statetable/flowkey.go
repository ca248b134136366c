package statetable

import (
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// A flowKey is the keyCodec of a flow's step. Its values are records of the step's key columns, which may be null.
type flowKey struct {
	t          *valueType
	columns    []*column.Type // nil for a column without a type
	normalized bool
}

// scalarKinds name the kinds that a value in a column without a type can have, in the order of column.ScalarKind.
var scalarKinds = []string{"null", "boolean", "integer", "float", "decimal", "text", "date", "timestamp", "other"}

func newFlowKey(columns []dataflow.KeyType, normalized bool) (flowKey, error) {
	k := flowKey{t: recordOf(), normalized: normalized}
	for _, c := range columns {
		t := recordOf(field{name: "kind", typ: simple(kindString)}, field{name: "text", typ: simple(kindString)})
		t.untyped = true
		var typ *column.Type
		if c.Kind != dataflow.KeyAny {
			var err error
			if typ, err = column.ParsePrimitive(c.Kind); err != nil {
				return k, fmt.Errorf("key column %s: %w", c.Name, err)
			}
			t = optional(typeOfColumn(typ))
		}
		k.t.fields, k.columns = append(k.t.fields, field{name: c.Name, typ: t}), append(k.columns, typ)
	}
	return k, nil
}

func typeOfColumn(c *column.Type) *valueType {
	switch c.Kind {
	case column.KindByte, column.KindShort, column.KindInteger:
		return integer(math.MinInt32, math.MaxInt32)
	case column.KindLong:
		return integer(math.MinInt64, math.MaxInt64)
	case column.KindDecimal:
		return &valueType{kind: kindDecimal, anyScale: true}
	}
	return simple(map[column.Kind]kind{
		column.KindBoolean: kindBool, column.KindFloat: kindFloat32, column.KindDouble: kindFloat64, column.KindString: kindString,
		column.KindBinary: kindBytes, column.KindDate: kindDate, column.KindTimestamp: kindTime, column.KindTimestampNTZ: kindTime,
	}[c.Kind])
}

func (k flowKey) valueType() *valueType { return k.t }

func (k flowKey) encode(key any) (b []byte, err error) {
	for i, v := range key.([]any) {
		if k.columns[i] == nil {
			pair := v.([]any)
			b = record.AppendKeyPart(b, column.ScalarKind(slices.Index(scalarKinds, pair[0].(string))), pair[1].(string))
			continue
		}
		if d, ok := v.(dataflow.Decimal); ok {
			if v, err = d.Rescale(k.columns[i].Scale); err != nil {
				return nil, within(k.t.fields[i].name, err)
			}
		}
		s := toScalar(v)
		if k.columns[i].Kind == column.KindDate && v != nil {
			s = column.Scalar{Kind: column.DateScalar, Int: v.(time.Time).Unix() / secondsPerDay}
		}
		b = record.AppendKeyPart(b, s.Kind, s.Text())
	}
	if k.normalized {
		b = []byte(record.NormalizeKey(string(b)))
	}
	return b, nil
}

// toScalar returns the zero Scalar, which is null, for anything but a primitive value.
func toScalar(v any) column.Scalar {
	switch v := v.(type) {
	case bool:
		return column.BoolOf(v)
	case int64:
		return column.Scalar{Kind: column.IntScalar, Int: v}
	case float32:
		return column.Scalar{Kind: column.FloatScalar, Real: float64(v)}
	case float64:
		return column.Scalar{Kind: column.FloatScalar, Real: v}
	case string:
		return column.TextOf(v)
	case []byte:
		return column.TextOf(string(v))
	case time.Time:
		return column.Scalar{Kind: column.TimeScalar, Int: v.UnixMicro()}
	case dataflow.Decimal:
		hi, lo := v.Parts()
		return column.Scalar{Kind: column.DecimalScalar, Decimal: column.Decimal{Hi: hi, Lo: lo}, Scale: v.Scale()}
	case json.Number:
		s, _ := column.NumberOf(string(v)) // one that is too large is infinite
		return s
	}
	return column.Scalar{}
}

func (k flowKey) decode(b []byte) (any, error) {
	rest, values := string(b), make([]any, len(k.columns))
	for i, c := range k.columns {
		kind, text, after, ok := record.CutKeyPart(rest)
		if rest = after; !ok || int(kind) >= len(scalarKinds) {
			return nil, errKeyType
		}
		var loose any = text
		switch {
		case c == nil:
			values[i] = []any{scalarKinds[kind], text}
			continue
		case kind == column.NullScalar:
			continue
		case kind == column.BoolScalar:
			loose = text == "true"
		case kind == column.IntScalar:
			loose = json.Number(text)
		case c.Kind == column.KindBinary:
			loose = []byte(text)
		}
		var err error
		if values[i], err = coerce(k.t.fields[i].typ, loose); err != nil {
			return nil, fmt.Errorf("%w: %w", errKeyType, within(k.t.fields[i].name, err))
		}
	}
	if rest != "" {
		return nil, errKeyType
	}
	return values, nil
}

// coerceUntyped takes a kind with a text, or a primitive value, whose type then is its kind.
func coerceUntyped(t *valueType, v any) (any, error) {
	if s := toScalar(v); v == nil || s.Kind != column.NullScalar {
		return []any{scalarKinds[s.Kind], s.Text()}, nil
	}
	pair, err := coerceRecord(t, v)
	if err == nil && !slices.Contains(scalarKinds, pair.([]any)[0].(string)) {
		err = within("kind", fmt.Errorf("it must be one of %s", strings.Join(scalarKinds, ", ")))
	}
	return pair, err
}

// flowBounds matches the Operator.Bounds of a flow's keyed steps.
var flowBounds = regexp.MustCompile(`(?:^| )by \[(.*)\]$`)

// olderFlowColumns returns the key columns of a flow's step as far as older versions recorded them: without types.
func olderFlowColumns(op *dataflow.Operator) (columns []dataflow.KeyType, isFlow bool) {
	by := flowBounds.FindStringSubmatch(op.Bounds)
	if by == nil || op.Elem != "record.Row" { // as stored graphs name it
		return nil, false
	}
	for _, name := range strings.Fields(by[1]) {
		columns = append(columns, dataflow.KeyType{Name: name, Kind: dataflow.KeyAny})
	}
	return columns, true
}
