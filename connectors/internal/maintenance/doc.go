// Package maintenance runs the background work on Delta tables, for materialized views and all Delta sinks:
// compaction, vacuum, Delta checkpoints and log cleaning. A commit only schedules that work.
//
// Each task says when it has to run again, so a table that is clean has no timer and makes no request. A task that
// commits or deletes first needs recent proof that the job still owns its pipeline. An idle job takes a checkpoint to
// give that proof.
//
// Concurrency: all methods are safe for concurrent use. A task never overlaps with itself, and the tasks of all jobs
// of a process share a few slots. A store that hangs cannot keep the tasks of another store from running.
//
// Durability: none. Tasks find their work in the table, and a crash leaves only files that no version names.
package maintenance
