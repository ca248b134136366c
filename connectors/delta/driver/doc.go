// Package driver implements the delta connector: a source that reads the rows of a
// Delta table and follows its commits, and a sink that appends rows, exactly once.
//
// A writer copies rows out of batches into column vectors by address, sorted by
// partition, and hands them to one goroutine per subtask that encodes Parquet.
// Prepare closes the files and hands over the actions that would add them; with
// commit_interval files stay open over epochs, and tails hold their rows meanwhile
// (docs/rfc/20261122-small-files.md). The committer of the sink adds all files of an
// epoch in one commit with txn(appId = pipeline/sink, version = epoch), which makes
// it idempotent.
//
// A table that gets files with every epoch would drown in small ones, so tasks of
// package maintenance merge them by commits of their own, without row changes.
//
// Concurrency: a Writer belongs to its subtask's turn; the mutex of its filer
// guards what they and the closers of files share. A Committer is used by one
// goroutine; its maintenance runs on others, which share the table with it.
//
// Durability: a file is durable when Prepare answers, rows are in the table when
// Commit does. Files of aborted epochs ride with the next complete one; files that
// no epoch names are orphans, which vacuum removes.
//
// # What new_rows_by reads
//
// A commit that only appends is read whole. Of any other commit, a row is read if none of the rows that the commit
// removes has its key. If several rows have one key, only the surplus is read. So each record is read once if it has a
// key of its own, which the old and the new query compute in the same way:
//
//   - The old table had it: It is not read again, even if its other columns have changed.
//   - It arrived during the rebuild, and only the new table has it: It is read once, as the new query computes it.
//   - The old query left it out, and the new one has it: It is read once, however old it is.
//   - One commit deletes it, and a later one brings it back: It is read again.
//
// If a commit drops a key column, or changes its type other than between integers, the job stops before that commit.
// The reader compares the key columns of the old and the new files, once for every two million removed rows.
//
// # Rescued fields
//
// The column _rescued holds a JSON object with each top-level field that the columns do not hold completely. The
// columns still have the parts that fit. A field is rescued if:
//
//   - a value has another type than its column, such as "7" or 7.5 for a long, or would be rounded, but an Avro value
//     of the wrong type is a bad record with new_fields: columns;
//   - it has no column yet and its value tells no type, such as [];
//   - the table has max_columns, or the value is nested more than 16 deep;
//   - a name is empty, has more than 255 bytes, has a space, a control character or one of ,;{}()=, or occurs twice,
//     ignoring letter case.
package driver
