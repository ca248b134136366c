package nexmark

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/stream"
)

// An eventColumn is a column of a table, with the field of an event that it holds.
type eventColumn struct {
	column.Field
	number func(*Event) int64
	text   func(*Event) string
}

func numbers(name string, f func(*Event) int64) eventColumn {
	return eventColumn{Field: column.Col(name, column.Of(column.KindLong)), number: f}
}

func times(name string, f func(*Event) int64) eventColumn {
	return eventColumn{Field: column.Col(name, column.Of(column.KindTimestamp)), number: f}
}

func texts(name string, f func(*Event) string) eventColumn {
	return eventColumn{Field: column.Col(name, column.Of(column.KindString)), text: f}
}

// An eventTable is one kind of event as a table.
type eventTable struct {
	name    string
	has     func(*Event) bool
	key     []string
	columns []eventColumn
}

// timeColumn is the event time of each table.
const timeColumn = "date_time"

var eventTables = []eventTable{
	{"person", func(e *Event) bool { return e.Person != nil }, []string{"id"}, []eventColumn{
		numbers("id", func(e *Event) int64 { return e.Person.ID }),
		texts("name", func(e *Event) string { return e.Person.Name }),
		texts("email_address", func(e *Event) string { return e.Person.EmailAddress }),
		texts("credit_card", func(e *Event) string { return e.Person.CreditCard }),
		texts("city", func(e *Event) string { return e.Person.City }),
		texts("state", func(e *Event) string { return e.Person.State }),
		times(timeColumn, func(e *Event) int64 { return e.Person.DateTime }),
		texts("extra", func(e *Event) string { return e.Person.Extra }),
	}},
	{"auction", func(e *Event) bool { return e.Auction != nil }, []string{"id"}, []eventColumn{
		numbers("id", func(e *Event) int64 { return e.Auction.ID }),
		texts("item_name", func(e *Event) string { return e.Auction.ItemName }),
		texts("description", func(e *Event) string { return e.Auction.Description }),
		numbers("initial_bid", func(e *Event) int64 { return e.Auction.InitialBid }),
		numbers("reserve", func(e *Event) int64 { return e.Auction.Reserve }),
		times(timeColumn, func(e *Event) int64 { return e.Auction.DateTime }),
		times("expires", func(e *Event) int64 { return e.Auction.Expires }),
		numbers("seller", func(e *Event) int64 { return e.Auction.Seller }),
		numbers("category", func(e *Event) int64 { return e.Auction.Category }),
		texts("extra", func(e *Event) string { return e.Auction.Extra }),
	}},
	{"bid", (*Event).IsBid, nil, []eventColumn{
		numbers("auction", func(e *Event) int64 { return e.Bid.Auction }),
		numbers("bidder", func(e *Event) int64 { return e.Bid.Bidder }),
		numbers("price", func(e *Event) int64 { return e.Bid.Price }),
		texts("channel", func(e *Event) string { return e.Bid.Channel }),
		texts("url", func(e *Event) string { return e.Bid.URL }),
		times(timeColumn, func(e *Event) int64 { return e.Bid.DateTime }),
		texts("extra", func(e *Event) string { return e.Bid.Extra }),
	}},
}

func (t eventTable) schema() *column.Schema {
	s := new(column.Schema)
	for _, c := range t.columns {
		s.Fields = append(s.Fields, c.Field)
	}
	return s
}

// rows turns the table's events into batches of those of its columns that a schema has.
func (t eventTable) rows(events stream.Stream[Event], s *column.Schema) exec.Rows {
	all := t.schema()
	return stream.ProcessMany(events, t.name+" columns", func(out stream.Emitter[exec.Row], events []Event) error {
		picked := make([]int32, 0, 1024) // on the stack
		for i := range events {
			if t.has(&events[i]) {
				picked = append(picked, int32(i))
			}
		}
		batch := &column.Batch{Schema: s, Len: len(picked)}
		for _, f := range s.Fields {
			batch.Columns = append(batch.Columns, t.columns[all.Index(f.Name)].vector(events, picked))
		}
		for at := 0; at < len(picked); {
			n := 1
			for at+n < len(picked) && picked[at+n] == picked[at]+int32(n) {
				n++
			}
			made := out.Extend(int(picked[at]), n)
			for i := range made {
				made[i].Batch, made[i].At = batch, int32(at+i)
			}
			at += n
		}
		return nil
	})
}

func (c eventColumn) vector(events []Event, picked []int32) *column.Vector {
	t := c.Type
	if c.number != nil {
		longs := make([]int64, len(picked))
		for at, i := range picked {
			longs[at] = c.number(&events[i])
		}
		return &column.Vector{Type: t, Len: len(picked), Longs: longs}
	}
	offsets, size := make([]int32, len(picked)+1), 0
	for at, i := range picked {
		size += len(c.text(&events[i]))
		offsets[at+1] = int32(size)
	}
	data := make([]byte, size)
	for at, i := range picked {
		copy(data[offsets[at]:], c.text(&events[i]))
	}
	return &column.Vector{Type: t, Len: len(picked), Offsets: offsets, Data: data}
}
