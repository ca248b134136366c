// Package scd writes a slowly changing dimension as a query over its changes.
//
// The query sees the changes as a set, so its result does not depend on the order in which they arrive. A job computes
// it with the ordinary operators, and weir verify computes it in batch.
//
// Concurrency: it has no mutable state.
//
// Durability: none, but the names of a job's state derive from the query. A change to it rebuilds each dimension at the
// next upgrade of its job.
package scd
