// Package views tests materialized views against DuckDB: random queries over random histories of their inputs.
//
// It has only tests. They link DuckDB, which the packages that they test do not.
package views
