// Package intake reads files as rows of a Delta table: Parquet, CSV and JSON Lines,
// told apart by what they hold. Package textfile finds out how text is written, and
// package cell reads its values; what is ambiguous is an error with file and line.
//
// Concurrency: a Source is read by one goroutine at a time. Durability: none; an error
// ends the rows, and the caller commits none of them.
package intake
