// Package rounds decides at which versions of their tables the jobs of a diamond cut their checkpoints, so that no view
// mixes two versions of one table. docs/rfc/20270101-rounds.md has the protocol and its terms.
//
// Concurrency: a Board does no I/O and has no clock. It is not safe for concurrent use.
//
// Durability: none. The caller stores the targets of each epoch in the Raft log, and nodes repeat all else.
package rounds
