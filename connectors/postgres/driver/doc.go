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
//
// # DDL in PostgreSQL
//
// The source takes a new snapshot of a table when it finds one of these changes in the catalog:
//
//   - ALTER COLUMN ... TYPE rewrites the table.
//   - A partition is dropped, detached or truncated, or is attached and has rows when Weir looks.
//   - An enum label is renamed, or a composite type gains or loses an attribute.
//   - The publication is altered, or the table is out of it or unlogged for a while.
//   - In an SQL job, a column that it reads is renamed, dropped or changes its type.
//   - In a mirror, a column is renamed, changes its type, stops being generated, or gets the name of a dropped column.
//     Or a column is added with a volatile default, or with any default to a partitioned table. Or the primary key or
//     the identity index gets other columns, or the primary key is recreated.
//
// CREATE TABLE ... PARTITION OF, new enum labels and longer varchar or numeric columns need no snapshot. Neither do
// VACUUM FULL, CLUSTER and TRUNCATE, unless Weir cannot tell them from the causes above. That can happen together with
// column DDL, on partitions, and with a publication of whole schemas or all tables.
package driver
