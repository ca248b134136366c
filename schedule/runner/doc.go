// Package runner makes what a book.Book has happen, on the job manager that leads: it begins runs
// that are due, starts their tasks on task managers, and writes into the book how they end.
//
// What it does it has first written down, so the next leader goes on where this one stopped: a
// process is started again under its Key only on the node that the book names, which knows
// whether it has it already.
//
// Concurrency: a Runner has goroutines of its own, and its methods may be called from any.
//
// Durability: none but that of the book and the archive, to which it moves ended runs.
package runner
