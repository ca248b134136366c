// Package sink adds the operators that write a plan's results to sinks, materialized views and the dead-letter queue.
// It also moves a keyed sink from the result of an old query to that of a new one.
//
// Concurrency: one goroutine uses a Builder.
//
// Durability: connectors commit their own output. The rows of each key of an upsert sink are keyed state.
package sink
