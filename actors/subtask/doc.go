// Package subtask is the state machine of one subtask, which is one parallel instance of a chain of operators. It
// corresponds to Flink's StreamTask. It passes batches of rows through the chain, aligns checkpoint barriers, tracks
// watermarks, snapshots state and prepares sinks.
//
// A Machine receives events through its methods: items and credit from channels, orders of the job manager, and the
// results of background work. Most of these methods only record the event. The work is done in Turn, which never
// blocks. The Machine requests all I/O through Effects, which package actors implements, so a simulation can run the
// same code deterministically.
//
// Terms:
//   - An epoch is the id of a checkpoint, and a part is one subtask's contribution to it.
//   - An attempt is one execution of a job, and a handover moves a running job to a new attempt.
//   - The head is the first operator of the chain. A runner (spi.Runner) is the code of one operator.
//   - The end of time is the watermark dataflow.MaxTime, which follows the last row.
//
// Invariants:
//   - New input enters the chain only while no earlier row is queued inside it, so nothing overtakes a queued row. A
//     barrier may overtake a watermark whose timers are still firing.
//   - A barrier leaves after every row that preceded it on any input, and the snapshot holds exactly the effect of
//     those rows. Rows that wait for asynchronous calls are the exception: the snapshot stores them, and their results
//     follow the barrier.
//   - An acknowledgement carries every file and commit handle that was made since the last epoch that this subtask
//     knows to be complete.
//   - The rows in the open batch of an output channel never exceed the credit of that channel.
//
// Files:
//
//	main loop     machine.go, config.go, op.go, host.go
//	input         source.go, rate_limit.go, input.go, end_of_input.go
//	output        out.go, dead_letters.go, replay.go, held_results.go
//	checkpoints   checkpoint.go, align.go, restore.go, probe.go, progress.go, catch_up.go, micro_batch.go
//	time          idle.go, final_watermark.go, watermark_alignment.go, watermark_generator.go,
//	              processing_timers.go, job_clock.go
//	flow control  credit_window.go, inflight.go, drain_meter.go
//	async I/O     async.go, async_overflow.go
//	memory        memory.go, memory_limit.go, defer.go
//	handover      handover.go, move.go, divert.go
//	diagnostics   stats.go, timing.go, hot_keys.go, tap.go, trace.go
//
// Concurrency: a Machine belongs to one goroutine at a time. Only Current may be called from any goroutine. The
// package starts no goroutine, reads no system clock and does no I/O.
//
// Durability: none.
package subtask
