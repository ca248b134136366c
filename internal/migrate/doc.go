// Package migrate converts what earlier releases have stored to the form that this release uses.
//
// Stored data of every release opens whole, and yet an operator knows one layout of its state, and a source one form
// of its position. Whatever differs is converted once, where it is restored or opened. Each migration has a file of
// its own, and test/lint lists the few packages that may call them. This package is in the lowest layer, so a caller
// passes in what a migration needs from a higher one. The state of SQL operators is in package sqlstate.
//
// A migration leaves what is current as it is, so it may run twice. What it cannot convert is an error that names the
// cure: it never drops state.
//
// Concurrency: it has no state of its own.
//
// Durability: none. The caller stores the result, usually with its next checkpoint. The formats are described in
// docs/internals/format.
package migrate
