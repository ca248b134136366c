package result

import (
	"strings"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/internal/syntax"
)

// InZone returns a function that moves the instants of a row into a zone, in which they then print. Dates and
// timestamps without a zone stay as they are. It returns nil if the rows need no change.
func InZone(cols []Column, zone *time.Location) func(values []any) {
	types := map[int]*syntax.Type{}
	for i, c := range cols {
		if zone != time.UTC && strings.Contains(c.Type, "TIMESTAMPTZ") {
			types[i], _ = syntax.ParseType(c.Type, syntax.DuckDB) // without a type, the values stay in UTC
		}
	}
	if len(types) == 0 {
		return nil
	}
	return func(values []any) {
		for i, t := range types {
			values[i] = inZone(values[i], t, zone)
		}
	}
}

func inZone(v any, t *syntax.Type, zone *time.Location) any {
	if t == nil {
		return v
	}
	switch v := v.(type) {
	case time.Time:
		if t.Name == "timestamptz" {
			return v.In(zone)
		}
	case []any:
		for i, x := range v {
			v[i] = inZone(x, t.Elem, zone)
		}
	case map[string]any:
		for _, f := range t.Fields {
			v[f.Name.Name] = inZone(v[f.Name.Name], f.Type, zone)
		}
	case duckdb.OrderedMap:
		var moved duckdb.OrderedMap
		values := v.Values()
		for i, k := range v.Keys() {
			moved.Set(inZone(k, t.Key, zone), inZone(values[i], t.Elem, zone))
		}
		return moved
	}
	return v
}
