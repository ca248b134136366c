// Package queries changes the running jobs of a cluster without losing or duplicating the rows of their tables.
//
// Flink can upgrade an SQL job only if its plan stays the same. Weir compares the old and the new plan, and for each
// view keeps the state, converts it, or builds the view again beside the old one. Package project/change makes that
// decision from facts. This package gathers the facts from checkpoints, tables and sources, and carries the decision
// out:
//
//   - A Planner gives a submission the plan that takes over the state of its pipeline.
//   - A HistoryGuard refuses to replace rows that cannot be computed again, and pins what a user gives up.
//   - Rebuilds starts the rebuilds that users ask for, and takes every job that rebuilds through its remaining steps.
//     That includes the jobs that were recovered from an older copy of the checkpoint store (outdated.go).
//
// An output is staged while its new query runs beside the old one and readers still see the old rows. It is published
// when it has caught up and replaces them. A view has continued if it kept its rows across a change of its query. A
// pack is the packaged code of a job, named by its checksum.
//
// Concurrency: all three types may be used from any goroutine. Whoever derives the next plan of an SQL job from its
// current one holds the pipeline's lock, Rebuilds.Lock, until that plan is submitted.
//
// Durability: none of its own. Each step follows from the job's graph and checkpoints, so the next leader continues.
package queries
