// Package hashsort is a stable external merge sort of byte strings by a number of 32 bits. It allocates nothing for a
// record.
//
// Concurrency: a Sorter belongs to one subtask.
//
// Durability: none. Its file has no name, so a crash leaves none.
package hashsort
