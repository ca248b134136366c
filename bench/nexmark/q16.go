package nexmark

import "github.com/weirstream/weir/stream"

// Q16 counts the bids of each channel and day as q15 does, and tells the minute of the last.
//
//	SELECT channel, strftime(date_time, '%Y-%m-%d') AS day, max(strftime(date_time, '%H:%M')) AS minute, ... (as q15)
//	FROM bid GROUP BY channel, day
func Q16(g *stream.Graph) error {
	type channelDay struct {
		Channel string
		Day     int64
	}
	dates := newCalendar()
	channels := Distinct(Events(g), func(b Bid) channelDay { return channelDay{b.Channel, dayOf(b.DateTime)} })
	return Answer(g, stream.Map(channels, "select", func(n Stats[channelDay]) Q16Row {
		return Q16Row{n.Group.Channel, dates.date(n.Group.Day), minuteOf(n.Minute * 60_000_000), n.Tally.counts()}
	}))
}

// A Q16Row is the newest statistics of a channel on a day.
type Q16Row struct {
	Channel string `json:"channel" parquet:"channel"`
	Day     string `json:"day" parquet:"day"`
	Minute  string `json:"minute" parquet:"minute"`
	Counts
}
