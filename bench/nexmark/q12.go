package nexmark

import (
	"errors"
	"reflect"
	"time"

	"github.com/weirstream/weir/stream"
)

// Q12 counts what each bidder does in ten seconds of the clock. What a window holds depends on
// the run; the bids of a bidder are the same in all.
//
//	SELECT bidder, count(*) AS bid_count, window_start AS starttime, window_end AS endtime
//	FROM tumble(bid, proctime, INTERVAL 10 SECOND) GROUP BY bidder, window_start, window_end
func Q12(g *stream.Graph) error {
	return Answer(g, stream.Windowed(byBidder(EventsBy(g, stream.ProcessingTime[Event]())), "ten seconds", stream.Tumbling(10*time.Second),
		func(n *int64, _ int64) { *n++ }, func(n *int64, more int64) { *n += more },
		func(p stream.Pane[int64], n int64) Q11Row {
			return Q11Row{p.Key, n, p.Start.UnixMicro(), p.End.UnixMicro()}
		}))
}

// sumByBidder converts the answer to what does not depend on the run.
func sumByBidder(folder, file string) (rows int64, err error) {
	type sum struct {
		Bidder   int64 `parquet:"bidder"`
		BidCount int64 `parquet:"bid_count"`
	}
	sums := map[int64]int64{}
	add := func(row any) error {
		r := row.(Q11Row)
		sums[r.Bidder] += r.BidCount
		return nil
	}
	if err := eachRow(folder, reflect.TypeFor[Q11Row](), add); err != nil {
		return 0, err
	}
	t, err := create(file, reflect.TypeFor[sum]())
	if err != nil {
		return 0, err
	}
	defer func() { err, rows = errors.Join(err, t.close()), t.n }()
	for bidder, n := range sums {
		if err := t.add(sum{bidder, n}); err != nil {
			return 0, err
		}
	}
	return 0, nil
}
