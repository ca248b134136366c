// Package statetable presents the keyed state in a checkpoint as typed rows, and turns such rows back into state.
// It needs only the checkpoint, not the job's code.
//
// An operator's state is one row per key, or per key and pane for a window. The row's type is a record with the key
// and a field for each state. JSON, the columns of an export and the checks of an import all derive from that type.
//
//	types.go      the types of values, from Avro schemas
//	avro.go       values as stored, and from older schemas to the current one
//	json.go       values as JSON
//	coerce.go     values from JSON and from table cells
//	columns.go    values as columns
//	key.go        the keys of Go operators; flowkey.go has those of flows
//	operator.go   an operator's states and the type of its rows
//	read.go       stored rows to typed rows
//	write.go      typed rows to stored rows
//	progress.go   how far event time has come
//	get.go        List and Get
//	scan.go       Scan
//	export.go     Export
//	bootstrap.go  a checkpoint with state from tables
//
// Concurrency: the functions may be called from any goroutine. A Bootstrap belongs to one.
//
// Durability: none of its own. Stored rows: docs/internals/format/rows.md. Tables: docs/internals/operations.md.
package statetable
