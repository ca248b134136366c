// Package ddl runs CREATE, ALTER, DROP, GRANT and REVOKE for the tables, views and databases of a lake.
//
// Concurrency: an Executor belongs to the goroutine of its session. Durability: a change is in the table's log or in
// the catalog when its statement ends, unless a transaction stages it.
package ddl
