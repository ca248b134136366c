// Package jdbc reads and writes tables of PostgreSQL, MySQL and MariaDB with the types of Spark's JDBC data source.
// It takes JDBC's URLs and properties, and uses the databases' own protocols.
//
// Concurrency: a Database belongs to one goroutine. Durability: a write is one transaction, so a failure leaves the
// old rows. MySQL cannot create a table in one, and a crash there may leave a table weir_new_* or weir_old_*.
package jdbc
