// Package jsoncodec reads and writes JSON, as Go values and as rows of columns.
//
// New compiles a Go type once, so that only maps and types with their own JSON methods need reflection for each row.
// A RowReader or ColumnReader decodes objects straight into columns, and ForRows writes such rows. EachMember and
// EachElement walk JSON text without decoding it. All of them share one scanner.
//
// Concurrency: codecs are safe for concurrent use. A RowReader or ColumnReader belongs to one goroutine.
//
// Durability: none.
package jsoncodec
