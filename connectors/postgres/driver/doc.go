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
//
// # The owner of a replication slot
//
// A pipeline that is refused changes neither the slot nor the publication.
//
//   - The owner is recorded in the comment of the publication that has the slot's name. If you set publication, Weir
//     creates an empty one for this. If the user may not do that, the job's log has the statement for an administrator.
//   - A slot without a recorded owner is recreated only if the pipeline has run in this cluster before, or if the slot
//     shows no sign of use.
//
// # Restores that go unnoticed
//
// Weir cannot detect a restore from a disk copy in these cases, once the server's new log has grown past the job's
// position. Start the job with --fresh then.
//
//   - The slot was created or advanced by hand after the restore.
//   - The job was taking a snapshot when the server was lost, or had not yet read the log up to that snapshot.
//   - The job's checkpoint is from an earlier release, or the job now names another publication.
//
// # Tables that are refused
//
// The job stops and names the remedy if the WAL would not match a table's snapshot. That applies to unlogged and
// foreign tables, inheritance other than declarative partitions, generated key columns, row-level security, and
// publications that leave out rows, columns or actions. Change records may lack actions, and with start: now also rows
// and columns.
//
// # Locks
//
// A snapshot's ACCESS SHARE locks do not block writers. If DDL waits for them, the snapshot releases them after the
// current 20,000 rows, so that writers do not queue behind the DDL. A slow sink delays this, and until_end holds them
// to the end.
package driver
