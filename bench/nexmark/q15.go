package nexmark

import "github.com/weirstream/weir/stream"

// Q15 counts the bids of each day, with their distinct bidders and auctions.
//
//	SELECT strftime(date_time, '%Y-%m-%d') AS day, count(*) AS total_bids, count(*) FILTER (price < 10000) AS rank1_bids, ...
//	       count(DISTINCT bidder) AS total_bidders, count(DISTINCT bidder) FILTER (price < 10000) AS rank1_bidders, ...
//	       count(DISTINCT auction) AS total_auctions, ...
//	FROM bid GROUP BY day
func Q15(g *stream.Graph) error {
	dates := newCalendar()
	days := Distinct(Events(g), func(b Bid) int64 { return dayOf(b.DateTime) })
	return Answer(g, stream.Map(days, "select", func(n Stats[int64]) Q15Row { return Q15Row{dates.date(n.Group), n.Tally.counts()} }))
}

// A Q15Row is the newest statistics of a day.
type Q15Row struct {
	Day string `json:"day" parquet:"day"`
	Counts
}
