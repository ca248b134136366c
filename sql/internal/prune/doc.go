// Package prune finds the files that a query or a statement that changes rows can skip, and the counts that a table's
// log can answer. For a table that has to be copied, it finds the rows and columns that a query needs.
//
// It reads the SQL that DuckDB is about to run, whichever dialect the user wrote, and lets DuckDB compute the constants
// in it. A filter therefore follows the session's time zone, mode and collation without interpreting them.
//
// Concurrency: its values belong to one statement. Durability: none.
package prune
