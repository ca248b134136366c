// Package browse reads tables and Kafka topics for people. The commands and the REST API share it.
//
// Concurrency: everything here may be used by many goroutines, except a RowPage. Durability: nothing is written.
package browse

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
)

// MaxPageBytes is the most data in a page of rows or messages.
const MaxPageBytes = 8 << 20

// ErrPageFull stops the reading of rows or messages when a page has no more room.
var ErrPageFull = errors.New("the page is full")

// A RowPage collects rows up to a number, and up to MaxPageBytes.
type RowPage struct {
	api.Rows
	limit, bytes int
}

// NewRowPage returns an empty page with room for limit rows.
func NewRowPage(limit int) *RowPage {
	return &RowPage{Rows: api.Rows{Columns: []api.Column{}, Rows: [][]json.RawMessage{}}, limit: limit}
}

// Add adds a row, or returns ErrPageFull. value returns the value of a column in a form that JSON can hold.
func (p *RowPage) Add(value func(column int) any) (err error) {
	row := make([]json.RawMessage, len(p.Columns))
	for i := range row {
		if row[i], err = json.Marshal(value(i)); err != nil {
			return fmt.Errorf("column %s: %w", p.Columns[i].Name, err)
		}
		p.bytes += len(row[i]) + 1
	}
	switch have := len(p.Rows.Rows); {
	case p.bytes > MaxPageBytes && have == 0:
		return api.Errorf(api.Refused, "one row is larger than the limit of %d MiB: select fewer columns or shorter values with SQL", MaxPageBytes>>20)
	case p.bytes > MaxPageBytes || have == p.limit:
		p.More = true
		return ErrPageFull
	}
	p.Rows.Rows = append(p.Rows.Rows, row)
	return nil
}

func (p *RowPage) addFrom(b *deltalake.Batch, row int) error {
	return p.Add(func(column int) any { return JSONValue(b.Columns[column].Value(row)) })
}

// JSONValue turns a value of a table into what JSON can hold: numbers that are not
// finite and binary become text.
func JSONValue(v any) any {
	switch v := v.(type) {
	case float32:
		return JSONValue(float64(v))
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return fmt.Sprint(v)
		}
	case time.Time:
		return v.Format(time.RFC3339Nano) // encoding/json refuses years above 9999
	case deltalake.Number:
		return json.Number(v)
	case []byte:
		return base64.StdEncoding.EncodeToString(v)
	case []any:
		out := make([]any, len(v))
		for i, x := range v {
			out[i] = JSONValue(x)
		}
		return out
	case []deltalake.Entry:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = map[string]any{"key": JSONValue(e.Key), "value": JSONValue(e.Value)}
		}
		return out
	case deltalake.Row:
		out := make(map[string]any, len(v))
		for k, x := range v {
			out[k] = JSONValue(x)
		}
		return out
	}
	return v
}
