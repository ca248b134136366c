// Package chain links the jobs that write Delta tables with those that read them. It decides who is told of a commit,
// when a reader has caught up and should checkpoint, and since when the input of each source has waited for its commit.
//
// Nodes repeat in their reports which versions they have written, read and heard of. So a lost message is made up for
// by the next report, and a new leader needs nothing from the old one.
//
// Concurrency: a Board does no I/O and has no clock. It is not safe for concurrent use.
//
// Durability: none. A new leader counts waiting times from its election.
package chain
