// Package sequence finds A and then B within 3 minutes: a new password that a transfer follows. Other
// events may lie between them. A transfer exactly 3 minutes later is not within.
package sequence

import (
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
)

// An Event may be a minute out of order.
type Event struct {
	Account string
	Type    string
	At      time.Time
}

// An Alert says when both happened.
type Alert struct {
	Account            string
	Password, Transfer time.Time
}

func is(typ string) func(Event) bool { return func(e Event) bool { return e.Type == typ } }

// Build is the job.
func Build(g *stream.Graph) error {
	events := stream.Read(g, "accounts", kafka.Topic("accounts", stream.JSON[Event]()),
		stream.EventTime(func(e Event) time.Time { return e.At }, time.Minute).Idle(time.Minute))
	both := pattern.Begin("a", is("password")).FollowedBy("b", is("transfer")).Within(3 * time.Minute)
	alerts := pattern.Find(stream.KeyBy(events, func(e Event) string { return e.Account }), "a then b", both, func(m pattern.Match[Event]) Alert {
		return Alert{m.First("a").Account, m.First("a").At, m.First("b").At}
	})
	stream.Write(alerts, "table", delta.Table("gold/takeovers"))
	return nil
}
