package parts

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/bench/mainjob"
	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// Measure returns the costs of the parts of a workload with so many events: a Nexmark query, one of
// weir bench mainjob, or State. All but the events is as by default.
func Measure(ctx context.Context, workload string, events int64) (Costs, error) {
	measure, m := workloads()[workload], &meter{ctx: ctx, events: events}
	if measure == nil || events < 1 {
		return Costs{}, fmt.Errorf("parts: nothing is known of %d events of a workload %q", events, workload)
	}
	measure(m)
	return m.Costs, m.err
}

// State is the load of weir bench state: each event has a new key.
const State = "state"

type (
	event  = nexmark.Event
	bid    = nexmark.Bid
	record = mainjob.Record
	pair   struct{ A, B int64 }
	named  struct {
		Name string
		ID   int64
	}
)

const second = 1_000_000 // of event time

func workloads() map[string]func(*meter) {
	events := generated(func() func(int64, *event) { return nexmark.NewGenerator(nexmark.Config{}).Fill })
	made := generated(func() func(int64, *record) { return mainjob.NewMaker(users).Fill })
	numbers := generated(func() func(int64, *int64) { return func(i int64, row *int64) { *row = i } })
	auction, bidder := ofBids(func(b *bid) int64 { return b.Auction }), ofBids(func(b *bid) int64 { return b.Bidder })
	user := func(r *record) (string, bool) { return r.User, true }
	stateless, sold := of(events), of(events, keyed(freed, auction, highest))
	visits := of(events, keyed(freed, bidder, count))
	tallies, clean := keyed(kept, user, tally), of(decoded, parquet[mainjob.Clean](cleanRow))
	return map[string]func(*meter){
		"q0": stateless, "q1": stateless, "q2": stateless, "q10": stateless, "q13": stateless, "q14": stateless, "q21": stateless, "q22": stateless,
		"q4": sold, "q6": sold, "q9": sold, "q11": visits, "q12": visits,

		"q3":  of(events, keyed(kept, seller, count)),
		"q5":  of(events, keyed(freed, ofBids(func(b *bid) pair { return pair{b.Auction, b.DateTime / (2 * second)} }), count)),
		"q7":  of(events, keyed(freed, ofBids(func(b *bid) pair { return pair{b.Bidder % 64, b.DateTime / (10 * second)} }), highest)),
		"q8":  of(events, keyed(freed, person, count)),
		"q15": of(events, keyed(kept, bidder, count), keyed(kept, auction, count)),
		"q16": of(events, keyed(kept, ofBids(func(b *bid) named { return named{b.Channel, b.Bidder} }), count),
			keyed(kept, ofBids(func(b *bid) named { return named{b.Channel, b.Auction} }), count)),
		"q17": of(events, keyed(kept, auction, statistics)),
		"q18": of(events, keyed(kept, ofBids(func(b *bid) pair { return pair{b.Bidder, b.Auction} }), func(last *bid, e *event) { *last = e.Bid })),
		"q19": of(events, keyed(kept, auction, topTen)),
		"q20": of(events, keyed(kept, auction, count), stored(bidOf)),
		"q23": of(events, keyed(kept, bidder, count), stored(bidOf)),

		"kafka-nothing":      of(decoded),
		"kafka-count":        of(decoded, keyed(kept, user, count)),
		"kafka-actor-delta":  of(decoded, tallies, parquet[mainjob.Tally](tallyRow)),
		"kafka-clean-delta":  clean,
		"kafka-flow-delta":   clean,
		"made-actor-nothing": of(made, tallies),

		State: of(numbers, keyed(kept, func(i *int64) (int64, bool) { return *i, true }, scramble)),
	}
}

func ofBids[K any](key func(*bid) K) func(*event) (K, bool) {
	return func(e *event) (K, bool) { return key(&e.Bid), e.IsBid() }
}

func bidOf(e *event) *bid {
	if !e.IsBid() {
		return nil
	}
	return &e.Bid
}

// person is the key of persons and of their auctions.
func person(e *event) (int64, bool) {
	switch {
	case e.Person != nil:
		return e.Person.ID, true
	case e.Auction != nil:
		return e.Auction.Seller, true
	}
	return 0, false
}

// seller is person for those that q3 joins.
func seller(e *event) (int64, bool) {
	if p := e.Person; p != nil {
		return p.ID, p.State == "OR" || p.State == "ID" || p.State == "CA"
	}
	id, ok := person(e)
	return id, ok && e.Auction.Category == 10
}

func count[T any](n *int64, _ *T) { *n++ }

func highest(price *int64, e *event) { *price = max(*price, e.Bid.Price) }

func statistics(s *struct{ Count, Min, Max, Sum int64 }, e *event) {
	s.Count, s.Min, s.Max, s.Sum = s.Count+1, min(s.Min, e.Bid.Price), max(s.Max, e.Bid.Price), s.Sum+e.Bid.Price
}

func topTen(top *[]bid, e *event) {
	at := len(*top)
	for at > 0 && (*top)[at-1].Price < e.Bid.Price {
		at--
	}
	if at < 10 {
		*top = slices.Insert((*top)[:min(len(*top), 9)], at, e.Bid)
	}
}

func tally(t *struct{ Count, Spent float64 }, r *record) {
	t.Count, t.Spent = t.Count+1, t.Spent+r.Price
}

// scramble sets about 100 bytes.
func scramble(v *struct{ A, B, C, D, E, F, G, H, I, J, K, L int64 }, key *int64) {
	x := int64(uint64(*key) * 0x9e3779b97f4a7c15 >> 32)
	v.A, v.B, v.C, v.D, v.E, v.F, v.G, v.H, v.I, v.J, v.K, v.L = x, x, x, x, x, x, x, x, x, x, x, x
}

// users is how many keys the records of the main job have.
const users = 10_000

// read is a record without the note, which no job looks at.
type read struct {
	ID      int64
	User    string
	Type    string
	Product int64
	Price   float64
	At      int64
	Note    string `json:"-"`
}

// textRows are a block of JSON. Writing it drives a table out of the cache, which is no cost of an update:
// in a block this long each key comes several times.
const textRows = 8 * users

// decoded are the records of the main job, from JSON that is at hand.
func decoded(m *meter) func([]record, int64) {
	maker, arena := mainjob.NewMaker(users), new(spi.Arena)
	c, err := jsoncodec.New(reflect.TypeFor[read]())
	m.note(err)
	m.block = textRows
	var text []byte
	return func(rows []record, first int64) {
		text = text[:0]
		for i := range int64(len(rows)) {
			text = maker.AppendJSON(text, first+i, mainjob.At(first+i))
		}
		m.time(&m.Make, func() {
			clear(rows)
			for i := range rows {
				m.note(c.Decode(text[i*mainjob.RecordBytes:][:mainjob.RecordBytes], unsafe.Pointer((*read)(&rows[i])), arena))
			}
		})
	}
}

// tallyRow has a small number and a price where the job has the count and the sum so far.
func tallyRow(b *deltalake.Batch, r *record) bool {
	c := b.Columns
	c[0].AppendString(r.User)
	c[1].AppendString(r.Type)
	c[2].AppendLong(r.Product)
	c[3].AppendLong(r.At)
	c[4].AppendLong(r.ID / users)
	c[5].AppendDouble(r.Price)
	return true
}

func cleanRow(b *deltalake.Batch, r *record) bool {
	if r.Price < 100 {
		return false
	}
	c := b.Columns
	c[0].AppendLong(r.ID)
	c[1].AppendString(r.User)
	c[2].AppendString(r.Type)
	c[3].AppendLong(r.Product)
	c[4].AppendDouble(r.Price)
	c[5].AppendLong(r.At)
	return true
}
