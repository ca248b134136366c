// Package fraud reports cards that pay more within a minute than a limit allows. Limits come from a topic
// while the job runs, each with the time from which it holds.
package fraud

import (
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
)

// A Payment may be ten seconds out of order.
type Payment struct {
	Card  string
	Cents int64
	At    time.Time
}

// A Limit holds for the minutes that begin at From or later, until there is a newer one.
type Limit struct {
	From     time.Time
	Cents    int64
	Payments int
}

// A Spent is what a card paid in a minute.
type Spent struct {
	Card     string
	Minute   time.Time
	Cents    int64
	Payments int
}

var limits = stream.NewRules("limits", func(l Limit) int64 { return l.From.UnixMicro() })

// A Guard lives for each card and minute. It judges when the time of both topics has passed the minute,
// so that it knows the limit whichever topic is read faster.
type Guard struct{ Spent Spent }

// Receive implements stream.Actor.
func (g *Guard) Receive(ctx stream.Context[Spent], p Payment) {
	g.Spent = Spent{p.Card, p.At.Truncate(time.Minute), g.Spent.Cents + p.Cents, g.Spent.Payments + 1}
	ctx.SetTimer("judge", g.Spent.Minute.Add(time.Minute))
}

// OnTimer implements stream.Timed.
func (g *Guard) OnTimer(ctx stream.Context[Spent], _ string, _ time.Time) {
	var valid *Limit
	for _, l := range limits.All(ctx) {
		if !l.From.After(g.Spent.Minute) && (valid == nil || l.From.After(valid.From)) {
			valid = &l
		}
	}
	if valid != nil && (g.Spent.Cents > valid.Cents || g.Spent.Payments > valid.Payments) {
		ctx.Emit(g.Spent)
	}
	ctx.Clear()
}

type cardMinute struct {
	Card   string
	Minute int64
}

// Build is the job.
func Build(g *stream.Graph) error {
	payments := stream.Read(g, "payments", kafka.Topic("payments", stream.JSON[Payment]()),
		stream.EventTime(func(p Payment) time.Time { return p.At }, 10*time.Second).Idle(time.Minute))
	rules := stream.Read(g, "limits", kafka.Topic("limits", stream.JSON[Limit]()),
		stream.EventTime(func(l Limit) time.Time { return l.From }, 0).Idle(5*time.Second))
	keyed := stream.KeyBy(payments, func(p Payment) cardMinute { return cardMinute{p.Card, p.At.Unix() / 60} })
	alerts := stream.WithBroadcast(keyed, rules, limits, "guard", func() *Guard { return new(Guard) })
	stream.Write(alerts, "table", delta.Table("gold/fraud"))
	return nil
}
