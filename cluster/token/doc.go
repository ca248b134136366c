// Package token knows who may do what in a cluster: each user has a token, and each token
// a role. The Raft log has them, hashed.
//
// Concurrency: a Book and a Keeper may be used from any goroutine.
//
// Durability: that of the log. Format: docs/internals/format/raft.md.
package token
