// Package driver reads tables of PostgreSQL: by a column that grows, or by copying them and then
// following the log (pgoutput).
//
// The log is followed from the place in the job's checkpoint, whatever the server remembers: its slot
// falls back when it is killed. The server is told a place only when the checkpoint that has it is
// complete, for there is no way back. A copy is made in pieces, each of which knows the transactions
// that it has seen; when the log comes to these, they are passed over.
//
// The log has no DDL. A watcher therefore compares the catalog with the definitions that the tables had at their
// snapshots, and takes a new snapshot or stops the job where the log alone would give a wrong copy.
//
// Concurrency: a reader has a goroutine that reads and one that keeps the connection alive; Poll and
// Snapshot are the subtask's. Durability: places are in checkpoints (docs/internals/format/databases.md).
package driver
