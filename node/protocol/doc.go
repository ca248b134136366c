// Package protocol keeps a leader from using a feature before the other nodes understand it.
//
// During a rolling upgrade the nodes of a cluster run neighbouring releases. Package internal/control numbers their
// protocol versions. The level of the Raft log is the newest version that all job managers know, and it only grows. A
// request that needs a newer version is refused, because an older node would stop at the log entry or ignore a part of
// it. The design is in docs/rfc/20261223-rolling-upgrade.md.
//
// Concurrency: a Gate may be used from any goroutine.
//
// Durability: none.
package protocol
