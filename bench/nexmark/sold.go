package nexmark

import (
	"time"

	"github.com/weirstream/weir/stream"
)

// Several queries ask for what an auction was sold: the highest bid between its opening and
// its expiry, the earlier of equal ones. A and B are the columns that they need.
type (
	lot[A any] struct {
		ID, Opens, Expires int64
		Row                A
	}
	offer[B any] struct {
		Auction, Price, At int64
		Row                B
	}
	sold[A, B any] struct {
		Lot lot[A]
		Bid offer[B]
	}
)

// Sold returns each auction that had a bid, with the winning one, when it has expired: at the
// next multiple of every.
func Sold[A, B any](lots stream.Stream[lot[A]], offers stream.Stream[offer[B]], every time.Duration) stream.Stream[sold[A, B]] {
	return stream.Connect(
		stream.KeyBy(lots, func(l lot[A]) int64 { return l.ID }),
		stream.KeyBy(offers, func(o offer[B]) int64 { return o.Auction }),
		"sold", func() *bidding[A, B] { return &bidding[A, B]{every: every.Microseconds()} })
}

// A bidding is one auction until it expires.
type bidding[A, B any] struct {
	Open  bool
	Lot   lot[A]
	Best  offer[B]   // its price is 0 while there is none
	Early []offer[B] // they came before the auction did

	every int64 `state:"-"`
}

// after returns when the auction is looked at next, behind a time.
func (s *bidding[A, B]) after(at int64) time.Time { return time.UnixMicro(at - at%s.every + s.every) }

// ReceiveLeft opens the auction.
func (s *bidding[A, B]) ReceiveLeft(ctx stream.Context[sold[A, B]], l lot[A]) {
	s.Open, s.Lot = true, l
	for _, o := range s.Early {
		s.bid(o)
	}
	s.Early = nil
	ctx.SetTimer("over", s.after(l.Expires))
}

// ReceiveRight takes a bid. One on an auction that does not open in time is forgotten.
func (s *bidding[A, B]) ReceiveRight(ctx stream.Context[sold[A, B]], o offer[B]) {
	if s.Open {
		s.bid(o)
		return
	}
	s.Early = append(s.Early, o)
	ctx.SetTimer("over", s.after(o.At))
}

func (s *bidding[A, B]) bid(o offer[B]) {
	if o.At < s.Lot.Opens || o.At > s.Lot.Expires {
		return
	}
	if o.Price > s.Best.Price || o.Price == s.Best.Price && o.At < s.Best.At {
		s.Best = o
	}
}

// OnTimer implements stream.Timed.
func (s *bidding[A, B]) OnTimer(ctx stream.Context[sold[A, B]], _ string, _ time.Time) {
	if s.Best.Price > 0 {
		ctx.Emit(sold[A, B]{s.Lot, s.Best})
	}
	ctx.Clear()
}

// prices are bids without other columns, and lots auctions with one.
func prices(events stream.Stream[Event]) stream.Stream[offer[struct{}]] {
	return stream.Process(events, "prices", func(out stream.Emitter[offer[struct{}]], e Event) {
		if e.IsBid() {
			out.Emit(offer[struct{}]{Auction: e.Bid.Auction, Price: e.Bid.Price, At: e.Bid.DateTime})
		}
	})
}

func lots(events stream.Stream[Event], column func(*Auction) int64) stream.Stream[lot[int64]] {
	return stream.Process(events, "lots", func(out stream.Emitter[lot[int64]], e Event) {
		if a := e.Auction; a != nil {
			out.Emit(lot[int64]{a.ID, a.DateTime, a.Expires, column(a)})
		}
	})
}
