// Package change decides how the outputs of a job get from their old queries to their new ones.
// docs/reference/changes.md is the manual.
//
// Decide is a pure function of two versions of a job and some facts. It compares their plans, and gives each output the
// cheapest way for which a rule shows that the rows equal the new query over all input:
//
//	keep      both plans compute the same (ways.go)
//	derive    the old state or the stored rows have all that the new query needs (derive.go, derive_rows.go)
//	rebuild   the inputs still have all that was read (facts.go)
//
// An output for which no rule holds continues: it has the old query up to the change, and the new query after it
// (continue.go). Whatever is then not shown to be exact becomes an exception in its coverage (exceptions.go).
//
// Concurrency: calls share nothing, and change none of their arguments. Durability: none. Package sqljob stores the
// plan, whose node names identify state (docs/internals/format/sql-job.md).
//
// # Changes of an INSERT
//
//   - The query. A sink with a key: It is derived, rebuilt or continued. A sink that appends: It continues, or reads
//     other inputs from their start. Its old rows stay.
//   - An input's rows are replaced. A sink with a key: It follows the changes, or is rebuilt. A sink that appends: A
//     Delta table is rebuilt. Any other sink gets all rows again, with consent.
//   - Another table, topic or index. A sink with a key: The new one gets all rows. The old one keeps its rows. A sink
//     that appends: The new one gets the rows from now on.
//   - Another key. A sink with a key: If the new key cannot find the old rows, they are deleted one checkpoint earlier,
//     with consent.
//
// If the job's state cannot give all rows, a continued INSERT leaves each key as it is until a record changes or
// deletes it. Old keys can also stay if their query only appends and cannot be replayed. The plan says so, unless that
// replay fails later, which the job manager logs.
//
// # A moved INSERT
//
// The table is computed again if the new query can replay all inputs of the old one. The old job stops writing first,
// and the old rows stay until the new ones are complete. Rows that were inserted by hand are removed too.
//
// It moves like any other sink if its table has an exception, another writer or a reader of its appends, or if the old
// job has no checkpoint. The plan gives the reason. If records are gone, totals would start again, so that needs
// --lose-history.
package change
