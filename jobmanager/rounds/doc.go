// Package rounds keeps materialized views consistent across jobs. If a table reaches a view on several paths (a
// diamond), the view could mix two versions of that table. This package decides up to which table versions each job
// reads in each checkpoint, so that all paths deliver the same version. docs/rfc/20270101-rounds.md has the protocol
// and its terms.
//
// Concurrency: a Board does no I/O and has no clock. It is not safe for concurrent use.
//
// Durability: none. The caller stores the targets of each epoch in the Raft log, and nodes repeat everything else in
// their reports.
package rounds
