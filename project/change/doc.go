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
package change
