// Package sql runs SQL over the Delta tables of a lake. DuckDB computes; package
// deltalake says which files and rows a version has, and makes every change, each in one
// commit.
//
// A name such as silver.orders is the table in the folder silver/orders of the lake.
// Before DuckDB sees a query, each table that it names becomes a view over the files of
// one version. Package syntax parses the statements that write. DuckDB evaluates their
// queries, conditions and values, and deltalake commits the resulting rows.
//
// A Session parses each statement, resolves the names in queries, and keeps what lasts between statements: temporary
// views, functions, variables and the transaction. It hands all other work to the packages in sql/internal:
//
//	write     INSERT, UPDATE, DELETE, MERGE, COPY and maintenance
//	ddl       CREATE, ALTER, DROP and GRANT
//	describe  SHOW and DESCRIBE
//	external  files, Hive tables, change feeds and topics
//	matview   REFRESH MATERIALIZED VIEW
//	verify    Session.Verify
//	remote    statements on a Spark Connect server
//
// Each of them declares what it needs from the session as an interface. They share the lake (package lake), the
// database (duck) and the text of the statement (stmt).
//
// Concurrency: a Session belongs to one goroutine. Durability: a statement's change is
// there when Run has told its end, whole or not at all.
package sql
