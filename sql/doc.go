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
//
// # The cost of grants
//
// go test ./sql -run - -bench Grants measures the CPU time for 5 million rows, here on a 2 GHz Xeon:
//
//   - One row by its key. Plain view: 17 ms. View with grants: 83 ms. Grants on columns: 22 ms.
//   - LIMIT 100. Plain view: 34 ms. View with grants: 120 ms. Grants on columns: 31 ms.
//   - The sum of a column. Plain view: 55 ms. View with grants: 240 ms. Grants on columns: 180 ms.
//   - One that copies everything. Plain view: 21 ms. View with grants: 3,600 ms. Grants on columns: 1,100 ms.
//
// A statement copies the columns that it names, and the rows that pass its comparisons with constants. Only the SELECT
// that has the table in its FROM counts, and its LIMIT only if it just lists columns.
//
// # Statements in a transaction
//
//   - Staged: INSERT, UPDATE, DELETE, MERGE, TRUNCATE, COPY … FROM STDIN, and CREATE, ALTER and DROP TABLE.
//   - Refused, with SQLSTATE 25001: RENAME TO, creating or dropping a table with a LOCATION, CLONE, COPY INTO, writes
//     of plain files, maintenance, and changes to views, functions, databases and grants.
//   - Not rolled back: Macros, temporary functions, and the temporary views and variables of Spark's dialect.
//
// In addition:
//
//   - DROP TABLE followed by CREATE TABLE acts as CREATE OR REPLACE TABLE, but drops the grants, and the indexes that
//     no project declares.
//   - The change feed has the net effect. If a row was written twice, updates appear as deletes and inserts.
//   - VACUUM must retain files for longer than a transaction lasts.
//   - If the server is killed, staged files stay until VACUUM. Delete the folder of a new table yourself.
package sql
