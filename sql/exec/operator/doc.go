// Package operator has what all operators of a plan share: the Builder that adds them to a graph, the error policy, the
// handling of late rows, compiled expressions, and rows in packed form.
//
// Rows are record.Rows: handles into immutable batches of columns. Stateless operators compute over whole runs, which
// are consecutive rows of one batch. When a run fails, it is bisected until the failing rows are found, and the plan's
// error policy is applied to those.
//
// Concurrency: one goroutine builds a graph. The functions that it adds run on many subtasks at once.
//
// Durability: the packed rows of this package are sent between task managers and kept in state.
package operator
