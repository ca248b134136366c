// Package abandoned finds carts without a checkout within 5 minutes of the last add.
//
// The boundary: a checkout 4:59.999999 after the last add saves the cart, one at exactly 5:00 does
// not. An add at exactly 5:00 begins a new cart. Events may be a minute out of order.
//
// In a quiet shop no later event shows that the 5 minutes are over, so the watermark follows the clock
// there: the cart is reported 6:30 after its last add.
package abandoned

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
)

// An Event is what a shopper did.
type Event struct {
	User string
	Type string // add or checkout
	At   time.Time
}

// A Cart was left alone.
type Cart struct {
	User    string
	Items   int
	LastAdd time.Time
}

func isAdd(e Event) bool      { return e.Type == "add" }
func isCheckout(e Event) bool { return e.Type == "checkout" }

// Build is the job.
func Build(g *stream.Graph) error {
	events := stream.Read(g, "carts", kafka.Topic("carts", stream.JSON[Event]()),
		stream.EventTime(func(e Event) time.Time { return e.At }, time.Minute).FollowClock(30*time.Second))
	left := pattern.Begin("add", isAdd).OneOrMore().Greedy().Until(isCheckout).
		NotFollowedBy("checkout", isCheckout).Gap(5 * time.Minute).SkipPastLast()
	carts := pattern.Find(stream.KeyBy(events, func(e Event) string { return e.User }), "abandoned", left, func(m pattern.Match[Event]) Cart {
		adds := m.Rows("add")
		return Cart{adds[0].User, len(adds), adds[len(adds)-1].At}
	}, pattern.OrderBy(func(a, b Event) int { return cmp.Compare(a.Type, b.Type) })) // of equal times, adds come first
	stream.Write(carts, "table", delta.Table("gold/abandoned"))
	return nil
}
