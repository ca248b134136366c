package nexmark

import (
	"slices"
	"time"

	"github.com/weirstream/weir/stream"
)

// Counts are the columns that q15 and q16 have in common: bids, distinct bidders and distinct
// auctions, of each all and those of three classes of price.
type Counts struct {
	TotalBids     int64 `json:"total_bids" parquet:"total_bids"`
	Rank1Bids     int64 `json:"rank1_bids" parquet:"rank1_bids"`
	Rank2Bids     int64 `json:"rank2_bids" parquet:"rank2_bids"`
	Rank3Bids     int64 `json:"rank3_bids" parquet:"rank3_bids"`
	TotalBidders  int64 `json:"total_bidders" parquet:"total_bidders"`
	Rank1Bidders  int64 `json:"rank1_bidders" parquet:"rank1_bidders"`
	Rank2Bidders  int64 `json:"rank2_bidders" parquet:"rank2_bidders"`
	Rank3Bidders  int64 `json:"rank3_bidders" parquet:"rank3_bidders"`
	TotalAuctions int64 `json:"total_auctions" parquet:"total_auctions"`
	Rank1Auctions int64 `json:"rank1_auctions" parquet:"rank1_auctions"`
	Rank2Auctions int64 `json:"rank2_auctions" parquet:"rank2_auctions"`
	Rank3Auctions int64 `json:"rank3_auctions" parquet:"rank3_auctions"`
}

// rank returns the class of a price, from 1.
func rank(price int64) int {
	switch {
	case price < 10_000:
		return 1
	case price < 1_000_000:
		return 2
	}
	return 3
}

// tally holds the columns of Counts in their order: kind×4 + rank, rank 0 being all.
type tally [12]int64

const (
	bids = iota
	bidders
	auctions
)

func (t *tally) counts() Counts {
	return Counts{t[0], t[1], t[2], t[3], t[4], t[5], t[6], t[7], t[8], t[9], t[10], t[11]}
}

// Stats are what Distinct says of a group.
type Stats[G comparable] struct {
	Group  G
	Tally  tally
	Minute int64 // of the day, of the last bid
}

// Distinct counts the bids of each group with their distinct bidders and auctions, in two stages:
// ids that lie near each other are a set, which tells its group once a second what is new.
func Distinct[G comparable](events stream.Stream[Event], group func(Bid) G) stream.Stream[Stats[G]] {
	seen := stream.Process(events, "sightings", func(out stream.Emitter[sighting[G]], e Event) {
		if b := &e.Bid; e.IsBid() {
			g, r := group(*b), uint8(rank(b.Price))
			out.Emit(sighting[G]{idRange[G]{g, b.Bidder >> nearBits, bidders}, uint16(b.Bidder & (near - 1)), r})
			out.Emit(sighting[G]{idRange[G]{g, b.Auction >> nearBits, auctions}, uint16(b.Auction & (near - 1)), r})
		}
	})
	news := stream.Actors(stream.KeyBy(seen, func(s sighting[G]) idRange[G] { return s.In }), "ids", func() *idSet[G] { return new(idSet[G]) })
	return stream.Actors(stream.KeyBy(news, func(n Stats[G]) G { return n.Group }), "groups", func() *groupSum[G] { return new(groupSum[G]) })
}

// So many ids are near each other: a set is written whole when it has changed.
const (
	nearBits = 14
	near     = 1 << nearBits
)

// An idRange is bidders or auctions that are near each other, within a group of bids.
type idRange[G comparable] struct {
	Group G
	High  int64 // the bits that the ids have in common
	Kind  int8
}

// A sighting is the bidder or the auction of a bid.
type sighting[G comparable] struct {
	In   idRange[G]
	Low  uint16 // the other bits of the id
	Rank uint8
}

// idSet is what a group has seen of a range of ids.
type idSet[G comparable] struct {
	Seen    []uint32 // sorted: the low bits of an id, then four bits for its ranks
	New     tally    // since it was told
	Minute  int64
	Waiting bool // to tell it
}

// Receive counts an id where it is new, and a bid with its bidder.
func (s *idSet[G]) Receive(ctx stream.Context[Stats[G]], n sighting[G]) {
	id, column := uint32(n.Low)<<4, int(n.In.Kind)*4
	i, _ := slices.BinarySearch(s.Seen, id)
	if i == len(s.Seen) || s.Seen[i]&^15 != id {
		s.Seen = slices.Insert(s.Seen, i, id)
		s.New[column]++
	}
	if bit := uint32(1) << n.Rank; s.Seen[i]&bit == 0 {
		s.Seen[i] |= bit
		s.New[column+int(n.Rank)]++
	}
	if n.In.Kind == bidders {
		s.New[bids*4]++
		s.New[bids*4+n.Rank]++
		s.Minute = max(s.Minute, ctx.Time().Unix()/60%(24*60))
	}
	if !s.Waiting {
		s.Waiting = true
		ctx.SetTimer("tell", ctx.Time().Add(time.Second))
	}
}

// OnTimer tells what is new.
func (s *idSet[G]) OnTimer(ctx stream.Context[Stats[G]], _ string, _ time.Time) {
	ctx.Emit(Stats[G]{stream.KeyOf[idRange[G]](ctx).Group, s.New, s.Minute})
	s.New, s.Waiting = tally{}, false
}

// groupSum is all that is known of a group.
type groupSum[G comparable] struct {
	Tally  tally
	Minute int64
}

// Receive adds what is new, and tells the group's numbers.
func (s *groupSum[G]) Receive(ctx stream.Context[Stats[G]], n Stats[G]) {
	for i, more := range n.Tally {
		s.Tally[i] += more
	}
	s.Minute = max(s.Minute, n.Minute)
	ctx.Emit(Stats[G]{n.Group, s.Tally, s.Minute})
}
