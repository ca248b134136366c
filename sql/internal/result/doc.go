// Package result has what statements answer: the interface that takes their rows, values as text, and common errors.
//
// Concurrency: an Output is used by one goroutine at a time. Durability: none.
package result
