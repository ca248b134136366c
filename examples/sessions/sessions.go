// Package sessions cuts a user's clicks into sessions, which end after 30 minutes without one. A click
// may come up to two hours late, and may then join two sessions that were told already.
//
// The table has each result. One whose times lie within those of another of its user was replaced by that.
package sessions

import (
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
)

// A Click is a sign of life.
type Click struct {
	User string
	At   time.Time
}

// A Session ends 30 minutes behind its last click.
type Session struct {
	User       string
	Start, End time.Time
	Clicks     int
}

// Build is the job.
func Build(g *stream.Graph) error {
	clicks := stream.Read(g, "clicks", kafka.Topic("clicks", stream.JSON[Click]()),
		stream.EventTime(func(c Click) time.Time { return c.At }, time.Minute).Idle(time.Minute))
	sessions := stream.Windowed(stream.KeyBy(clicks, func(c Click) string { return c.User }), "sessions",
		stream.Session(30*time.Minute).Lateness(2*time.Hour),
		func(n *int, _ Click) { *n++ }, func(n *int, more int) { *n += more },
		func(p stream.Pane[string], n int) Session { return Session{p.Key, p.Start, p.End, n} })
	stream.Write(sessions, "table", delta.Table("gold/sessions"))
	return nil
}
