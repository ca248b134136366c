// Package audits checks the materialized views of projects in the background.
//
// The leader chooses a view and a range of its keys (package ledger), and has a task manager run one process for it
// (auditor.go). That process (task.go) compares the view with its query, through weir-sql, and with the state of its
// job (state.go). The leader stores the outcome, and reports a difference as a finding (records.go).
//
// Concurrency: the methods of an Auditor may be called from any goroutine. A cluster runs one audit at a time.
//
// Durability: the last outcome for each view is in the checkpoint store, as docs/internals/format/project.md describes.
//
// # Reasons
//
// A fault in Weir, a disk or a store can make a view wrong while its job looks healthy. weir verify finds wrong rows
// only when somebody runs it, and cannot see a wrong total in the state. Audits check both in the background.
//
//   - The leader decides, and a task manager computes. The leader knows which views have changed, because committers
//     announce their versions. An audit runs like a task, but belongs to no DAG, whose runs would fill the Raft log.
//   - The code of weir verify checks the rows of a range of key hashes. Ranges of key values would rarely skip files,
//     and would need statistics. Late rows and ties move rows between keys, so if a range differs, a comparison of all
//     keys decides.
//   - The state is compared with the table, and not with the query. At a checkpoint, the accumulators of each group
//     give exactly the row that it has last emitted, whatever was late or rounded. A sum of hashes therefore compares
//     the two without the input. Running the job again instead would repeat any fault of its operators.
//   - An outcome has no values of rows, so an erasure has nothing to clean. Errors of connectors and of DuckDB may
//     quote some, and are left out.
//
// Only the parts of an accumulator that decide its current result are checked. Audits do not look for mixed versions
// across jobs, and leave out the tables of flows and INSERT statements.
//
// # What is compared
//
//   - Rows. What it compares with the view: The view's query over its direct inputs, in batch, for a range of keys. It
//     needs weir-sql on the task manager. Which views: Those that weir verify can verify, unless they call a project's
//     Python functions or read a compacted topic.
//   - State. What it compares with the view: The rows that the accumulators of all groups give, in the job's last
//     checkpoint. Which views: A GROUP BY without windows or a time to live, followed only by filters and projections
//     that keep its keys.
//
// The second check finds a wrong total before its group changes again and emits it. Other state, such as that of joins,
// windows and top-n, is not read: a fault there is found once it has reached the rows.
//
//   - The budget is wall time. After an audit of 3 seconds, a project with 1% rests for 297. An audit counts for at
//     least a second, uses one thread of DuckDB, and is stopped after an hour.
//   - The ranges cover all keys in turn, from a random start. They are sized to take about 30 seconds, or as long as
//     reading the inputs and the state, which every audit does in full. A view below 100,000 rows is compared whole.
//   - An unchanged view costs nothing once all its keys have passed. So damage to its files after that is found only
//     when it changes, or by weir verify. One that did not pass is audited again, at intervals that double.
package audits
