package nexmark

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/rel/lower"
	"github.com/weirstream/weir/stream"
)

// An eventColumn is a column of a plan's input, with the field of an event that it holds.
type eventColumn struct {
	kind   column.Kind
	number func(*Event) int64
	text   func(*Event) string
}

func numbers(f func(*Event) int64) eventColumn { return eventColumn{kind: column.KindLong, number: f} }
func times(f func(*Event) int64) eventColumn {
	return eventColumn{kind: column.KindTimestamp, number: f}
}
func texts(f func(*Event) string) eventColumn { return eventColumn{kind: column.KindString, text: f} }

// An eventTable is one kind of event as a table.
type eventTable struct {
	has     func(*Event) bool
	key     []string
	columns map[string]eventColumn
}

// eventTables are the inputs of the plans. The columns of a bid whose names an auction has too begin with bid_.
var eventTables = map[string]eventTable{
	"auction": {func(e *Event) bool { return e.Auction != nil }, []string{"id"}, map[string]eventColumn{
		"id":          numbers(func(e *Event) int64 { return e.Auction.ID }),
		"item_name":   texts(func(e *Event) string { return e.Auction.ItemName }),
		"description": texts(func(e *Event) string { return e.Auction.Description }),
		"initial_bid": numbers(func(e *Event) int64 { return e.Auction.InitialBid }),
		"reserve":     numbers(func(e *Event) int64 { return e.Auction.Reserve }),
		"date_time":   times(func(e *Event) int64 { return e.Auction.DateTime }),
		"expires":     times(func(e *Event) int64 { return e.Auction.Expires }),
		"seller":      numbers(func(e *Event) int64 { return e.Auction.Seller }),
		"category":    numbers(func(e *Event) int64 { return e.Auction.Category }),
		"extra":       texts(func(e *Event) string { return e.Auction.Extra }),
	}},
	"bid": {(*Event).IsBid, nil, map[string]eventColumn{
		"auction":       numbers(func(e *Event) int64 { return e.Bid.Auction }),
		"bidder":        numbers(func(e *Event) int64 { return e.Bid.Bidder }),
		"price":         numbers(func(e *Event) int64 { return e.Bid.Price }),
		"bid_date_time": times(func(e *Event) int64 { return e.Bid.DateTime }),
		"bid_extra":     texts(func(e *Event) string { return e.Bid.Extra }),
	}},
}

// schema returns the columns that a list of names has.
func (t eventTable) schema(names string) (*column.Schema, error) {
	s := new(column.Schema)
	for name := range strings.SplitSeq(names, ", ") {
		c, ok := t.columns[name]
		if !ok {
			return nil, fmt.Errorf("nexmark: there is no column %q", name)
		}
		s.Fields = append(s.Fields, column.Col(name, column.Of(c.kind)))
	}
	return s, nil
}

// rows turns the table's events into batches of columns.
func (t eventTable) rows(events stream.Stream[Event], name string, s *column.Schema) lower.Rows {
	return stream.ProcessMany(events, name+" columns", func(out stream.Emitter[lower.Row], events []Event) error {
		picked := make([]int32, 0, 1024)
		for i := range events {
			if t.has(&events[i]) {
				picked = append(picked, int32(i))
			}
		}
		batch := &column.Batch{Schema: s, Len: len(picked)}
		for _, f := range s.Fields {
			batch.Columns = append(batch.Columns, t.columns[f.Name].vector(f.Type, events, picked))
		}
		for at, i := range picked {
			out.For(int(i))
			out.Emit(record.Row{Batch: batch, At: int32(at)})
		}
		return nil
	})
}

func (c eventColumn) vector(t *column.Type, events []Event, picked []int32) *column.Vector {
	if c.number != nil {
		v := &column.Vector{Type: t, Len: len(picked), Longs: make([]int64, len(picked))}
		for at, i := range picked {
			v.Longs[at] = c.number(&events[i])
		}
		return v
	}
	v := &column.Vector{Type: t, Len: len(picked), Offsets: make([]int32, len(picked)+1)}
	for at, i := range picked {
		v.Offsets[at+1] = v.Offsets[at] + int32(len(c.text(&events[i])))
	}
	v.Data = make([]byte, 0, v.Offsets[len(picked)])
	for _, i := range picked {
		v.Data = append(v.Data, c.text(&events[i])...)
	}
	return v
}
