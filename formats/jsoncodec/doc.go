// Package jsoncodec reads and writes JSON, as Go values and as rows of columns.
//
// New compiles a Go type once, so that only maps and types with their own JSON methods need reflection for each row.
// A RowReader or ColumnReader decodes objects straight into columns, and ForRows writes such rows. EachMember and
// EachElement walk JSON text without decoding it. All of them use the scanner of internal/jsonscan.
//
// A RowReader learns the text between the values of its records, and compares the next records with that template.
// ReadMany does so one column at a time, using AVX2 where the processor has it. A record that does not match goes to
// the scanner, which makes all errors.
//
// Concurrency: codecs are safe for concurrent use. A RowReader or ColumnReader belongs to one goroutine.
//
// Durability: none.
package jsoncodec
