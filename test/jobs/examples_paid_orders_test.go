package jobs

import "testing"

// An order waits for its payment across a restart, and a payment after more than an hour has no match.
func TestPaidOrders(t *testing.T) {
	t.Parallel()
	const ann, bob = `{"id":1,"customer":"ann","amount":9.90}`, `{"id":2,"customer":"bob","amount":5.00}`
	w := newWorld(t, "orders", "payments")
	w.Send("orders", `{"id": 2, "customer": "bob", "placed": "2026-03-01T12:00:00Z"}`, `{"id": 3, "customer": "eve", "placed": "2026-03-01T12:00:00Z"}`,
		`{"id": 1, "customer": "ann", "placed": "2026-03-01T12:00:00Z"}`)
	w.Send("payments", `{"id": "a", "order_id": 1, "amount": 9.90, "paid": "2026-03-01T12:05:00Z"}`)
	w.StartFile(flowExamples + "paid_orders.yaml")
	w.Expect("silver/paid_orders", "", ann)
	w.Restart()

	w.Send("payments", `{"id": "b", "order_id": 3, "amount": 1, "paid": "2026-03-01T13:00:01Z"}`, `{"id": "c", "order_id": 2, "amount": 5, "paid": "2026-03-01T13:00:00Z"}`)
	w.Expect("silver/paid_orders", "", ann, bob)
}
