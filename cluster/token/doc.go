// Package token knows who may do what in a cluster: each token and each user of single sign-on
// has a role. The Raft log has them, the tokens hashed.
//
// Concurrency: a Book and a Keeper may be used from any goroutine.
//
// Durability: that of the log. Format: docs/internals/format/raft.md.
package token
