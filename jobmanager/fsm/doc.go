// Package fsm is the job manager's replicated state machine. It holds the decisions about jobs, attempts, checkpoints
// and savepoints on which all Raft voters must agree.
//
// A pipeline is the sequence of jobs that run under one name. It owns what outlives a job: its checkpoints, and the
// counters for attempts and epochs (checkpoint ids).
//
// Apply is deterministic: it uses no clock, no I/O and no randomness, and no output depends on the order of a map.
// Times come with the command.
//
// Concurrency: a Machine is not safe for concurrent use. The Raft host calls Apply, Snapshot and Restore one at a time.
// Methods such as Job and Pipeline return copies, which may be read while later commands are applied.
//
// Entries and snapshots are JSON: docs/internals/format/raft.md.
package fsm
