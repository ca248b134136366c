package nexmark

import (
	"time"

	"github.com/weirstream/weir/stream"
)

// Q9 finds the winning bid of each auction, when that has expired. Those of a second are told
// together: keys with timers of one time are loaded together, where they are not in memory.
//
//	SELECT * FROM (SELECT a.*, b.*, row_number() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.date_time) AS n
//	  FROM auction a JOIN bid b ON a.id = b.auction WHERE b.date_time BETWEEN a.date_time AND a.expires)
//	WHERE n <= 1
func Q9(g *stream.Graph) error {
	events := Events(g)
	all := stream.Map(Auctions(events, func(*Auction) bool { return true }), "auction columns", func(a Auction) lot[Auction] {
		return lot[Auction]{a.ID, a.DateTime, a.Expires, a}
	})
	bids := BidsAs(events, func(b Bid) offer[winner] {
		return offer[winner]{b.Auction, b.Price, b.DateTime, winner{b.Bidder, b.Extra}}
	})
	return Answer(g, stream.Map(Sold(all, bids, time.Second), "select", func(s sold[Auction, winner]) Q9Row {
		return Q9Row{s.Lot.Row, s.Bid.Auction, s.Bid.Row.Bidder, s.Bid.Price, s.Bid.At, s.Bid.Row.Extra}
	}))
}

type winner struct {
	Bidder int64
	Extra  string
}

// A Q9Row is an auction with its winning bid.
type Q9Row struct {
	Auction
	BidAuction  int64  `json:"auction" parquet:"auction"`
	Bidder      int64  `json:"bidder" parquet:"bidder"`
	Price       int64  `json:"price" parquet:"price"`
	BidDateTime int64  `json:"bid_date_time" parquet:"bid_date_time,timestamp(microsecond:local)"`
	BidExtra    string `json:"bid_extra" parquet:"bid_extra"`
}
