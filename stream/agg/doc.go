// Package agg has aggregates that stand as fields in an accumulator of stream.Windowed, or
// in an actor's state:
//
//	type Stats struct {
//		Orders  agg.Count
//		Revenue agg.Sum[int64]
//		Buyers  agg.Distinct[string]
//		Took    agg.Quantiles
//	}
//
//	func (s *Stats) Add(o Order) {
//		s.Orders.Add()
//		s.Revenue.Add(o.Cents)
//		s.Buyers.Add(o.Buyer)
//		s.Took.Add(o.Took.Seconds())
//	}
//
//	stats := stream.Windowed(byShop, "stats", stream.Session(10*time.Minute), (*Stats).Add, agg.Merge[Stats],
//		func(p stream.Pane[string], s Stats) Row {
//			return Row{p.Key, s.Orders.Value(), s.Revenue.Value(), s.Buyers.Value(), s.Took.Value(0.99)}
//		})
//
// None gives a value back. Over a stream of changes a Sum takes each value times its Change.Sign; the
// least or the most of what remains is what stream.TopChanges tells.
//
// The zero value of each is empty, Add takes a value, Merge takes all that another one has,
// and Value tells what came out. None depends on the order in which values come or are
// merged, so a job says the same at any parallelism.
//
// Where values are compared, numbers, texts, times and decimals have their own order, NaN
// before all numbers, false comes before true, and structs, arrays and slices are compared
// field by field: Max[struct{ Price int64; ID string }] is the highest price and, of equal
// ones, the last ID. Pointers are compared by what they point to, nil first; maps are not
// compared.
//
// Concurrency: an aggregate belongs to whoever holds it. Durability: exported fields are
// what checkpoints keep; read and write them through the methods.
package agg
