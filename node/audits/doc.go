// Package audits checks the materialized views of projects in the background.
//
// The leader chooses a view and a range of its keys (package ledger), and has a task manager run one process for it
// (auditor.go). That process (task.go) compares the view with its query, through weir-sql, and with the state of its
// job (state.go). The leader stores the outcome, and reports a difference as a finding (records.go).
//
// Concurrency: the methods of an Auditor may be called from any goroutine. A cluster runs one audit at a time.
//
// Durability: the last outcome for each view is in the checkpoint store, as docs/internals/format/project.md describes.
package audits
