// Package csvcodec reads and writes Go structs and rows of columns as lines of comma-separated values. Package
// textfile finds the dialect and the header of a file.
//
// Concurrency: codecs are safe for concurrent use. A Reader belongs to one goroutine.
//
// Durability: none.
package csvcodec
