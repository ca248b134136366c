// Package journal makes the checkpoint store the authority on what a cluster has done.
//
// Each pipeline has a journal in the store: a sequence of entries, each written with put-if-absent and
// each holding the pipeline's whole state. A decision in the Raft log reaches the sinks only once the journal has it.
// The store therefore knows everything that a sink has seen, even if the log is lost or old. One more journal per
// cluster holds backups of its tokens, DAGs and ended jobs.
//
// Invariants:
//   - an entry is written only by a writer that has read or written the one before it;
//   - every leader starts with an entry of its own, at the sequence number that the previous writer would use next,
//     so that writer's next entry fails;
//   - trimming spares that first entry for every takeover, and for the last keptClaims leaders;
//   - content is copied from the store without being asked for only if it is authenticated by the key in
//     this cluster's log, so write access to the store is not enough to run code.
//
// docs/internals/format/journal.md has the format, and docs/rfc/20261230-journal.md the reasons.
//
// Concurrency: all methods may be called from any goroutine. The package starts none and has no clock of its own, so
// the simulated cluster runs it as it is.
//
// Durability: that of the store.
package journal
