// Package external gives DuckDB the rows that are not in a version of a Delta table. A Reader serves files, Hive
// tables and change feeds, runs the statements on Hive tables, and writes their files. A Loader serves topics and
// tables with a connector.
//
// Concurrency: each value belongs to the goroutine of its session. Durability: copies of rows are temporary. Changes
// to Hive tables are in the catalog when their statement ends. A write adds its files before it deletes the old ones,
// so a crash may leave both.
package external
