// Package stream is the user API of Weir: a job is a function that reads sources,
// derives streams from streams with typed functions, and writes them to sinks.
//
//	// Cart is one shopper's cart. One Cart lives per user; its fields are its state.
//	type Cart struct {
//		Items int
//		Last  int64 // event time of the last add, microseconds
//	}
//
//	func (c *Cart) Receive(ctx stream.Context[Abandoned], e CartEvent) {
//		switch e.Type {
//		case "add_to_cart":
//			c.Items++
//			c.Last = e.At.UnixMicro()
//			ctx.SetTimer("abandon", e.At.Add(5*time.Minute))
//		case "checkout":
//			ctx.Clear()
//		}
//	}
//
//	func (c *Cart) OnTimer(ctx stream.Context[Abandoned], name string, at time.Time) {
//		ctx.Emit(Abandoned{Items: c.Items, Last: c.Last})
//		ctx.Clear()
//	}
//
//	func Build(g *stream.Graph) error {
//		events := stream.Read(g, "carts", kafka.Topic("cart_updates", stream.JSON[CartEvent]()),
//			stream.EventTime(func(e CartEvent) time.Time { return e.At }, 10*time.Second).Idle(time.Minute))
//		byUser := stream.KeyBy(events, func(e CartEvent) string { return e.User })
//		alerts := stream.Actors(byUser, "abandonment", func() *Cart { return new(Cart) })
//		stream.Write(alerts, "alerts", delta.Table("gold/abandoned_carts"))
//		return nil
//	}
//
// The same Build runs in a test (package streamtest), in one process (package
// local), as a plugin and as a static executable.
//
// Streams are values: a stream may be read several times, and every reader gets all
// rows. Every output must be read; Discard says that one is not needed. Rows are
// read-only once they were emitted, and so is everything they point to.
//
// Concurrency: a Graph is built by one goroutine. The functions of a job run on
// many subtasks at once, each on one at a time: they must not share variables that
// they write. State belongs into actors.
//
// Durability: the state of actors, windows and sources is part of every
// checkpoint; variables are not. A later version of a job goes on from it: fields are
// known by name, new ones begin as zero, and `weir:"count,was=n"` keeps what n held.
// Keys and windows cannot change; an operator with another name begins anew.
//
// # Checks of a graph
//
// To find a window that adds up repeated results, Build calls its functions with a sample row, and rejects the graph if
// a second copy of the row changes the result. The check misses these cases:
//
//   - The function ignores the sample row, or its result is not deterministic.
//   - An operator other than Map, Filter or FlatMap lies between the windows. For early results, any operator does.
//   - Both windows end at the same times, and the second has no lateness. An update is then a late row there, unless it
//     arrives before the watermark of a slower subtask.
//
// Without a watermark strategy, Weir rejects these graphs:
//
//   - Build fails for time windows over a files or gen source without a strategy, because their rows have no timestamp.
//   - weir run fails for time windows over an unbounded source without a strategy, because they would never fire.
//   - A window over two streams is rejected unless the sources of both streams have a strategy.
//   - stream.Join and stream.JoinAsOf are rejected if only one of their streams has a strategy. So is stream.JoinTable
//     if only the table lacks one.
//
// # How a retraction finds its row
//
// A result without a key is a multiset, in which a retraction removes only an equal row. These operators of Go jobs
// fall back to a key, and count that in weir_operator_retractions_matched_by_key_total:
//
//   - kafka.Compacted: The sink's key.
//   - stream.JoinAll: The key of stream.Last or stream.RetractByKey, followed through Filter and through a Map that
//     keeps the row type.
//   - stream.JoinAll over other results of Weir's operators, stream.JoinTable over delta.Static: The join key, if it
//     has a single row.
//   - stream.Aggregate over stream.AllTime: The key of Last or RetractByKey, if a Map that keeps the row type lies in
//     between. The aggregate then stores its input rows.
//   - stream.Top, stream.TopChanges: The function of .Replace.
//   - delta.Key: The table's key, but only for rows of earlier checkpoints. Changes within one checkpoint cancel only
//     if they are equal.
//
// This has limits:
//
//   - Aggregate cannot detect a retraction with another value if it has no key, or if the group has rows that it did
//     not store. The sum is then off by the difference until the group is empty.
//   - A retraction may overtake its row after a source, a union, a Rebalance, a change of parallelism or a Call. The
//     removed row then stays in state, and returns if a row equal to the retraction arrives. Top needs its changes in
//     order.
//   - Matching reads all stored rows of the join key.
//
// # What the option DeadLetters catches
//
//   - Map, Filter, FlatMap, Process: A row on which the function panics.
//   - ProcessMany, ProcessLoaded, ProcessFresh: A row on which it panics or returns an error. The function gets one row
//     at a time.
//   - Call, Lookup: A row on which a function panics, or whose last try fails. During an outage, that is every row.
//   - Actors, Connect: A row on which the actor or the function of KeyBy panics, and a timer whose call panics.
//   - Windows, joins, aggregates, patterns, WithBroadcast and all others: Build refuses the option. Check the rows in a
//     Map before them.
//   - Sources and sinks: Build refuses the option. Use stream.Rejects and Written.Rejects, which weir errors does not
//     read.
//
// A failed timer does not fire again, and does not set its successor. The job still fails at a panic in an actor's
// factory or in stream.Partition, and at an error that wraps spi.ErrStop.
//
// In these letters, record is the row as JSON, and source, split and offset are null. They add an actor's key, a
// panic's stack, the kind of change unless it is an insert, and the number of the operator's input, which is null if
// the letter cannot be replayed.
package stream
