// Package mysqlspec describes the MySQL connector apart from its drivers, which link TiDB's large SQL parser. A program
// that only compiles jobs needs nothing else.
//
// Concurrency: it has no mutable state. Durability: none.
package mysqlspec
