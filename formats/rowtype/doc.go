// Package rowtype describes the fields of a row type as the columns of a table, so that a sink can copy values out
// of a batch by their addresses.
//
// Concurrency: columns may be read from any goroutine.
//
// Durability: none.
package rowtype
