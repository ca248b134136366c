package result

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/duckdb/duckdb-go/v2"
)

// Text returns a value as text; of is its type.
func Text(v any, of string) string {
	switch v := JSON(v, of).(type) {
	case nil:
		return ""
	case string:
		return v
	case json.Number:
		return string(v)
	default:
		b, err := json.Marshal(v)
		if err != nil {
			return fmt.Sprint(v)
		}
		return string(b)
	}
}

// JSON turns a value into what JSON can hold; of is its type, where it is a column's.
func JSON(v any, of string) any {
	switch v := v.(type) {
	case float32:
		return JSON(float64(v), of)
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return fmt.Sprint(v)
		}
	case *big.Int:
		return json.Number(v.String())
	case duckdb.Decimal:
		return json.Number(decimal(v))
	case duckdb.Interval:
		return interval(v)
	case duckdb.UUID:
		return v.String()
	case time.Time:
		return timeText(v, of)
	case []byte:
		if of == "UUID" && len(v) == 16 {
			return (*duckdb.UUID)(v).String()
		}
		return fmt.Sprintf("0x%x", v)
	case []any:
		out := make([]any, len(v))
		for i, x := range v {
			out[i] = JSON(x, strings.TrimSuffix(of, "[]"))
		}
		return out
	case map[string]any:
		out := map[string]any{}
		for k, x := range v {
			out[k] = JSON(x, "")
		}
		return out
	case duckdb.OrderedMap:
		out := map[string]any{}
		for i, k := range v.Keys() {
			out[Text(k, "")] = JSON(v.Values()[i], "")
		}
		return out
	}
	return v
}

// decimal writes a decimal with all digits of its scale, as SQL does.
func decimal(d duckdb.Decimal) string {
	text := new(big.Int).Abs(d.Value).String()
	if n := int(d.Scale) + 1 - len(text); n > 0 {
		text = strings.Repeat("0", n) + text
	}
	if at := len(text) - int(d.Scale); d.Scale > 0 {
		text = text[:at] + "." + text[at:]
	}
	if d.Value.Sign() < 0 {
		return "-" + text
	}
	return text
}

func timeText(t time.Time, of string) string {
	switch {
	case of == "DATE":
		return t.Format("2006-01-02")
	case strings.HasPrefix(of, "TIMESTAMPTZ"), of == "" && t.Location() != time.UTC:
		if _, offset := t.Zone(); offset%60 != 0 { // a local mean time
			return t.Format(time.RFC3339Nano + ":00")
		}
		return t.Format(time.RFC3339Nano)
	case of == "TIME":
		return t.Format("15:04:05.999999999")
	case of == "" && t.Equal(t.Truncate(24*time.Hour)):
		return t.Format("2006-01-02")
	}
	return t.Format("2006-01-02 15:04:05.999999999")
}

func interval(i duckdb.Interval) string {
	var parts []string
	for _, p := range []struct {
		n    int64
		unit string
	}{{int64(i.Months), "months"}, {int64(i.Days), "days"}} {
		if p.n != 0 {
			parts = append(parts, fmt.Sprintf("%d %s", p.n, p.unit))
		}
	}
	if i.Micros != 0 || len(parts) == 0 {
		parts = append(parts, (time.Duration(i.Micros) * time.Microsecond).String())
	}
	return strings.Join(parts, " ")
}
