// Package query is weir sql and weir verify. Both start weir-sql, except that weir sql --follow runs its streaming
// query in this process.
//
// Concurrency: a command runs on one goroutine.
//
// Durability: none. The state of a followed query is deleted when it ends.
package query
