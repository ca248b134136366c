// Package sql runs SQL over the Delta tables of a lake. DuckDB computes; package
// deltalake says which files and rows a version has, and makes every change, each in one
// commit.
//
// A name such as silver.orders is the table in the folder silver/orders of the lake.
// Before DuckDB sees a query, each table that it names becomes a view over the files of
// one version. Package syntax parses the statements that write. DuckDB evaluates their
// queries, conditions and values, and deltalake commits the resulting rows.
//
// Concurrency: a Session belongs to one goroutine. Durability: a statement's change is
// there when Run has told its end, whole or not at all.
package sql
