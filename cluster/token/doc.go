// Package token authenticates the users of a cluster and gives each a role.
//
// A Book is the replicated state: the hashes of access tokens, and the users of single sign-on. A Keeper changes it
// through the Raft log, and checks credentials against it. Browser sessions and the tokens of DAG tasks ("passes") are
// not stored. They are signed with the cluster secret.
//
// Concurrency: a Book and a Keeper may be used from any goroutine.
//
// Durability: that of the Raft log. Format: docs/internals/format/raft.md.
package token
