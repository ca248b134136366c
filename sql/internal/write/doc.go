// Package write runs INSERT, UPDATE, DELETE, MERGE, COPY and the statements that maintain a table. DuckDB computes
// the rows, and package deltalake commits them.
//
// Concurrency: a Writer belongs to the goroutine of its session. Durability: each change is one commit, which an open
// transaction stages.
//
// # Spark's dialect
//
//   - Storing a value: It is converted as by Spark's CAST, so 7 / 2 is stored as 3 in an int column.
//   - Structs: Fields match by position in INSERT, and by name in UPDATE and MERGE. An INSERT of reordered fields is
//     refused where Spark might match them by name.
//   - CHAR(n): Values are padded with blanks, and so are the constants that they are compared with.
//   - INSERT OVERWRITE … PARTITION (day): It replaces all partitions, unless the overwrite mode is dynamic.
//   - MERGE: Keys are compared with Spark's implicit casts. * ignores extra source columns. Several source rows must
//     not match one row, whatever the clauses' conditions say. There is no DEFAULT.
//   - UPDATE … FROM, DELETE … USING: Refused. Subqueries work.
//   - Column defaults: The table needs 'delta.feature.allowColumnDefaults' = 'supported'.
//   - CREATE OR REPLACE TABLE: Column mapping stays only if the statement repeats it.
//   - A stored view: It keeps the columns that it was created with.
//   - VARIANT: A query that reads such a column first copies the table to --temp.
package write
