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
//
// # Rules of Airflow that are easy to miss
//
//   - A state can depend on which task ends first. With all_success, a task with one skipped and one failed upstream
//     task takes its state from the earlier of the two.
//   - Outside its start_date and end_date, a task is shown as skipped, except in backfills. A run fails if other tasks
//     wait for it.
//   - dagrun_timeout counts from when the run leaves the queue, and also skips teardowns. fail_fast lets them run.
//   - Deferred tasks count towards the limits of one task, but not towards max_active_tasks.
//   - Paused DAGs get no events of assets. When the queued events meet a DAG's condition, one run takes them all.
//   - Clearing a task also clears its setups and their teardowns, and the task that an ExternalTaskMarker names.
package book
