// Package book is the state machine of schedules: which DAGs there are, their runs, and how
// each task stands. The Raft log applies its entries, so a leader's death neither loses nor
// doubles a run. A process of a task is in the book before it begins and until its end is.
//
// It reads no clock and decides nothing that could come out otherwise elsewhere: when a DAG is
// due next is in the entries, for rules of time zones differ between machines.
//
// Concurrency: a Book may be used from any goroutine.
//
// Durability: that of the log. Format: docs/internals/format/raft.md.
package book
