package lookup

import (
	"cmp"
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// maxKeys bounds a lookup, which neither queues nor can be cancelled.
const maxKeys = 10_000

// An Arg is the value of a parameter.
type Arg struct {
	Type  string // DuckDB's name, without a precision; of a list, it replaces that of the elements
	Value any    // nil, a text, the bytes of a BLOB, or a stmt.List
}

// untyped is the type of a string literal that takes that of the column beside it.
const untyped = "literal"

// Keys returns a vector for each of Query.KeyColumns, valid until the next call. Each of their rows is a key.
func (p *Plan) Keys(args []Arg) ([]*column.Vector, bool) {
	total, rest := 1, p.operands
	for _, c := range p.query.conditions {
		if !c.evaluate(args, rest[:c.width]) {
			return nil, false
		}
		total *= rest[0].Len
		if total > maxKeys {
			return nil, false
		}
		rest = rest[c.width:]
	}
	if total == 1 || len(p.query.conditions) == 1 {
		return p.operands, true
	}
	keys, stride := make([]*column.Vector, 0, len(p.operands)), 1
	for _, c := range p.query.conditions { // the cross product
		tuples := p.operands[len(keys):][:c.width]
		for _, from := range tuples {
			to := column.NewVector(from.Type)
			for i := range total {
				to.AppendFrom(from, i/stride%from.Len)
			}
			keys = append(keys, to)
		}
		stride *= tuples[0].Len
	}
	return keys, true
}

// NoKeys is Keys for a lookup that only asks whether the index would answer.
func (p *Plan) NoKeys() []*column.Vector {
	for _, v := range p.operands {
		v.Reset()
	}
	return p.operands
}

// evaluate sets a vector for each column of the condition.
func (c condition) evaluate(args []Arg, to []*column.Vector) bool {
	for _, v := range to {
		v.Reset()
	}
	for i, o := range c.operands {
		v, a := to[i%c.width], o.evaluate(args)
		list, isList := a.Value.(stmt.List)
		switch {
		case isList != c.array, !comparesExactly(v.Type.Kind, a.Type), len(list.Values) > maxKeys:
			return false
		case o.cast == "DECIMAL" && (v.Type.Scale > 18 || v.Type.Precision-v.Type.Scale > 20): // beyond DECIMAL(38,18)
			return false
		case a.Value == nil && c.width > 1: // in DuckDB's tuples, null equals null
			return false
		case !isList && !appendKey(v, a):
			return false
		}
		for _, text := range list.Values {
			if text != nil && !appendKey(v, Arg{a.Type, *text}) {
				return false
			}
		}
	}
	return true
}

// evaluate returns no type if a cast would change the value. Of two integer types it returns the narrower.
func (o operand) evaluate(args []Arg) Arg {
	a := o.literal
	if o.param > 0 && o.param <= len(args) {
		a = args[o.param-1]
	}
	if list, ok := a.Value.(stmt.List); ok {
		a.Type = cmp.Or(a.Type, list.Of)
	}
	switch from, to := integerBits(a.Type), integerBits(o.cast); {
	case o.cast == "", o.cast == a.Type, from > 0 && from < to:
	case a.Type == untyped, from > 0 && to > 0:
		a.Type = o.cast
	default:
		a.Type = ""
	}
	return a
}

func integerBits(of string) int {
	switch of {
	case "SMALLINT":
		return 16
	case "INTEGER":
		return 32
	case "BIGINT":
		return 64
	}
	return 0
}

// comparesExactly reports whether both dialects compare a column with a type without rounding either.
func comparesExactly(kind column.Kind, with string) bool {
	switch kind {
	case column.KindByte, column.KindShort, column.KindInteger, column.KindLong:
		return integerBits(with) > 0 || with == untyped
	case column.KindDecimal:
		return integerBits(with) > 0 || with == "DECIMAL"
	case column.KindString:
		return with == "VARCHAR" || with == untyped
	case column.KindDate:
		return with == "DATE" || with == untyped
	case column.KindBoolean:
		return with == "BOOLEAN"
	case column.KindBinary:
		return with == "BLOB"
	case column.KindTimestamp:
		return with == "TIMESTAMPTZ"
	case column.KindTimestampNTZ:
		return with == "TIMESTAMP"
	}
	return false
}

var (
	plainDecimal = regexp.MustCompile(`^-?\d{1,20}(\.\d{1,18})?$`)
	plainTime    = regexp.MustCompile(`^[1-9]\d{3}-\d\d-\d\d([ T]\d\d:\d\d:\d\d(\.\d{1,6})?(Z|[+-]\d\d(:\d\d)?)?)?$`)
	booleans     = map[string]bool{"t": true, "true": true, "f": false, "false": false}
)

// appendKey appends a value whose type comparesExactly. It reports whether that is written plainly and fits the column.
func appendKey(v *column.Vector, a Arg) bool {
	text, ok := a.Value.(string)
	if a.Value == nil {
		v.AppendNull()
		return true
	}
	switch kind := v.Type.Kind; kind {
	case column.KindString:
		v.AppendString(text)
		return ok
	case column.KindBinary:
		raw, ok := a.Value.([]byte)
		if digits, isHex := strings.CutPrefix(text, `\x`); isHex {
			decoded, err := hex.DecodeString(digits)
			raw, ok = decoded, err == nil
		}
		v.AppendBytes(raw)
		return ok
	case column.KindBoolean:
		x, ok := booleans[strings.ToLower(text)]
		v.AppendBool(x)
		return ok
	case column.KindDecimal:
		_, whole := a.integer()
		x, err := column.ParseDecimal(text, v.Type.Precision, v.Type.Scale)
		v.AppendDecimal(x)
		return err == nil && plainDecimal.MatchString(text) && (whole || a.Type == "DECIMAL")
	case column.KindDate:
		t, ok := parseTime(text, time.DateOnly)
		v.AppendInt(int32(t.Unix() / (24 * 60 * 60)))
		return ok
	case column.KindTimestamp:
		t, ok := parseTime(text, time.DateTime+"Z07:00", time.DateTime+"Z07")
		v.AppendLong(t.UnixMicro())
		return ok
	case column.KindTimestampNTZ:
		t, ok := parseTime(text, time.DateTime)
		v.AppendLong(t.UnixMicro())
		return ok
	case column.KindLong:
		n, ok := a.integer()
		v.AppendLong(n)
		return ok
	default:
		n, ok := a.integer()
		v.AppendInt(int32(n))
		return ok && (fits(n, 8) || kind == column.KindShort && fits(n, 16) || kind == column.KindInteger && fits(n, 32))
	}
}

func fits(n int64, bits int) bool { return n>>(bits-1) == n>>63 }

// integer returns a value that fits its type and has no other spelling.
func (a Arg) integer() (int64, bool) {
	text, _ := a.Value.(string)
	n, err := strconv.ParseInt(text, 10, integerBits(a.Type))
	var canonical [20]byte
	return n, err == nil && string(strconv.AppendInt(canonical[:0], n, 10)) == text
}

func parseTime(text string, layouts ...string) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, strings.Replace(text, "T", " ", 1)); err == nil {
			return t, plainTime.MatchString(text)
		}
	}
	return time.Time{}, false
}
