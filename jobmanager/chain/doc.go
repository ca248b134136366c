// Package chain links the jobs that write Delta tables with the jobs that read them. It decides who is notified of a
// commit, and when a reader has caught up and should checkpoint. It also tracks the end-to-end lag of such chains of
// jobs. It has nothing to do with the chaining of operators.
//
// Nodes repeat in every report which versions they have written, read and been notified of. So the next report makes up
// for a lost message, and a new leader needs nothing from the old one.
//
// Concurrency: a Board does no I/O and has no clock. It is not safe for concurrent use.
//
// Durability: none. A new leader counts waiting times from its election.
package chain
