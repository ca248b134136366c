// Package memtune fits a process into its memory. It derives the state budget from the container's limit, sets the
// garbage collector's limit, and schedules collections around handovers.
//
// Concurrency: the functions may be called from any goroutine. They change settings of the whole process.
//
// Durability: none.
package memtune
