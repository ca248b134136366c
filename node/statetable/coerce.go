package statetable

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

// A pathError says in which column or field a value is wrong.
type pathError struct {
	path string
	err  error
}

func (e *pathError) Error() string { return e.path + ": " + e.err.Error() }

// within puts the name of a field before the path of an error.
func within(name string, err error) error {
	if inner, ok := err.(*pathError); ok {
		return &pathError{name + "." + inner.path, inner.err}
	}
	if err != nil {
		return &pathError{name, err}
	}
	return nil
}

// coerce converts what parseJSON or cell returned to a value of a type. It refuses what would change the value,
// except that it rounds to floats.
func coerce(t *valueType, v any) (any, error) {
	switch {
	case t.kind == kindOptional && v == nil:
		return nil, nil
	case t.kind == kindOptional:
		return coerce(t.elem, v)
	case t.untyped:
		return coerceUntyped(t, v)
	case v == nil:
		return nil, fmt.Errorf("it is null, but must be a value of the type %s", t)
	case t.kind == kindRecord:
		return coerceRecord(t, v)
	case t.kind == kindMap:
		return coerceMap(t, v)
	case t.kind == kindArray:
		if items, ok := v.([]any); ok && t.length != unbounded && len(items) != t.length {
			return nil, fmt.Errorf("it has %d elements, but must have %d", len(items), t.length)
		} else if ok {
			return mapItems(items, func(item any) (any, error) { return coerce(t.elem, item) })
		}
	default:
		if value, ok := coerceScalar(t, v); ok {
			return value, nil
		}
	}
	return nil, mismatch(t, v)
}

func mismatch(t *valueType, v any) error {
	want := "a value of the type " + t.String()
	switch {
	case t.kind == kindInt:
		want = fmt.Sprintf("an integer from %d to %d", t.min, t.max)
	case t.kind == kindBytes && t.length != unbounded:
		want = fmt.Sprintf("%d bytes, which JSON has in hexadecimal", t.length)
	}
	return fmt.Errorf("%.60s is not %s", fmt.Sprint(v), want)
}

func coerceScalar(t *valueType, v any) (any, bool) {
	switch t.kind {
	case kindBool:
		b, ok := v.(bool)
		return b, ok
	case kindInt:
		n, ok := v.(int64)
		if !ok {
			var err error
			n, err = strconv.ParseInt(numberText(v), 10, 64)
			ok = err == nil
		}
		return n, ok && t.min <= n && n <= t.max
	case kindUint64:
		n, err := strconv.ParseUint(numberText(v), 10, 64)
		return n, err == nil
	case kindFloat32:
		f, ok := toFloat(v)
		return float32(f), ok && math.IsInf(float64(float32(f)), 0) == math.IsInf(f, 0)
	case kindFloat64:
		return toFloat(v)
	case kindString:
		if b, ok := v.([]byte); ok {
			return string(b), true
		}
		s, ok := v.(string)
		return s, ok
	case kindBytes:
		b, ok := v.([]byte)
		if s, isText := v.(string); isText {
			var err error
			b, err = hex.DecodeString(strings.ReplaceAll(s, "-", "")) // a UUID has dashes
			ok = err == nil
		}
		return b, ok && (t.length == unbounded || len(b) == t.length)
	case kindDecimal:
		return toDecimal(v)
	}
	at, ok := toTime(v)
	return at, ok && (t.kind == kindTime || at.Equal(at.Truncate(24*time.Hour)))
}

// numberText returns the digits of an exact number, and "" for anything else.
func numberText(v any) string {
	switch v.(type) {
	case int64, json.Number, dataflow.Decimal:
		return fmt.Sprint(v)
	}
	return ""
}

func toFloat(v any) (float64, bool) {
	text := numberText(v)
	switch v := v.(type) {
	case float32:
		return float64(v), true
	case float64:
		return v, true
	case string:
		text = v
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil
}

func toDecimal(v any) (dataflow.Decimal, bool) {
	text := numberText(v)
	switch v := v.(type) {
	case dataflow.Decimal:
		return v, true
	case string:
		text = v
	case map[string]any:
		d, ok := toDecimal(v["value"])
		scale, hasScale := v["scale"].(int64)
		if exact, err := d.Rescale(int(scale)); err == nil { // a value that was edited may need more digits
			d = exact
		}
		return d, ok && hasScale
	}
	d, err := dataflow.ParseDecimal(text)
	return d, err == nil
}

func toTime(v any) (time.Time, bool) {
	switch v := v.(type) {
	case time.Time:
		return v, true
	case string:
		if at, err := time.Parse(time.RFC3339Nano, v); err == nil {
			return at.UTC(), true
		}
		micros, err := column.ParseTimestamp(v)
		return time.UnixMicro(micros).UTC(), err == nil
	case map[string]any:
		at, ok := toTime(v["value"])
		nanos, hasNanos := v["nanos"].(int64)
		return at.Add(time.Duration(nanos)), ok && hasNanos && 0 <= nanos && nanos < 1000
	}
	return time.Time{}, false
}

func coerceRecord(t *valueType, v any) (any, error) {
	switch v := v.(type) {
	case bool:
		if v && len(t.fields) == 0 {
			return []any{}, nil
		}
	case string:
		if t.recursive {
			parsed, err := parseJSON(v)
			if err != nil {
				return nil, err
			}
			return coerce(t, parsed)
		}
	case []any: // the fields in their order
		if len(v) == len(t.fields) {
			members := map[string]any{}
			for i, f := range t.fields {
				members[f.name] = v[i]
			}
			return coerceRecord(t, members)
		}
	case map[string]any:
		names := slices.Collect(maps.Keys(v))
		at, err := t.match(names)
		if err != nil {
			return nil, err
		}
		values := make([]any, len(t.fields))
		for i, f := range t.fields {
			if at[i] < 0 {
				continue
			}
			if values[i], err = coerce(f.typ, v[names[at[i]]]); err != nil {
				return nil, within(f.name, err)
			}
		}
		return values, nil
	}
	return nil, mismatch(t, v)
}

// match returns for each field of a record which of the names it has, or -1 for one that is left out.
func (t *valueType) match(names []string) ([]int, error) {
	at, used := make([]int, len(t.fields)), make([]bool, len(names))
	var missing error
	for i, f := range t.fields {
		if at[i] = slices.Index(names, f.name); at[i] < 0 {
			at[i] = slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(columnName(name), columnName(f.name)) })
		}
		if at[i] >= 0 {
			used[at[i]] = true
		} else if missing == nil && (!t.sparse || f.typ.kind != kindOptional) {
			missing = within(f.name, fmt.Errorf("it is missing: add it with the type %s", f.typ))
		}
	}
	if i := slices.Index(used, false); i >= 0 {
		var known []string
		for _, f := range t.fields {
			known = append(known, columnName(f.name))
		}
		return nil, within(names[i], fmt.Errorf("it is unknown: rename it to one of %s, or leave it out", strings.Join(known, ", ")))
	}
	return at, missing
}

func coerceMap(t *valueType, v any) (any, error) {
	var entries []entry
	switch v := v.(type) {
	case []entry:
		entries = v
	case map[string]any:
		for key, value := range v {
			entries = append(entries, entry{key, value})
		}
	case []any:
		for _, item := range v {
			pair, _ := item.(map[string]any)
			value, ok := pair["value"]
			if !ok || len(pair) != 2 {
				return nil, errors.New("an entry of the map does not consist of key and value")
			}
			entries = append(entries, entry{pair["key"], value})
		}
	default:
		return nil, mismatch(t, v)
	}
	seen := map[string]bool{}
	return mapItems(entries, func(e entry) (entry, error) {
		key, err := coerce(t.key, e.key)
		if err != nil {
			return e, within("key", err)
		}
		encoded := string(appendValue(nil, t.key, key))
		if seen[encoded] {
			return e, fmt.Errorf("the map has the key %s twice", appendJSON(nil, t.key, key))
		}
		seen[encoded] = true
		value, err := coerce(t.elem, e.value)
		return entry{key, value}, within("value", err)
	})
}
