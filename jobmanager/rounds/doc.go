// Package rounds keeps materialized views consistent across jobs. If a table reaches a view on several paths (a
// diamond), the view could mix two versions of that table. This package decides up to which table versions each job
// reads in each checkpoint, so that all paths deliver the same version. docs/rfc/20270101-rounds.md has the protocol
// and its terms.
//
// Concurrency: a Board does no I/O and has no clock. It is not safe for concurrent use.
//
// Durability: none. The caller stores the targets of each epoch in the Raft log, and nodes repeat everything else in
// their reports.
//
// # Paths that are not aligned
//
// A view may mix versions of a table on these paths. Each is followed by its remedy:
//
//   - Two jobs each read a topic. weir check notes this if it is given all the files: Store the topic in one view, and
//     read that.
//   - Its INSERT or flow is being rebuilt, has commit_interval, retries, a buffer or a failover, or was last submitted
//     to an earlier release: Use a materialized view.
//   - It leads through a Go job, a view with a SCHEDULE, or a task that is not endless: Use a materialized view in a
//     job that keeps running.
//   - It has a lookup, or a source with options such as until_end or start_version: Join the table without them.
//   - Jobs read each other's views. A project refuses that: Put those views into one job, or each into its own.
package rounds
