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
//
// # Columns
//
// Spaces and other characters that Delta does not allow in a name become _. The types hold each value exactly:
//
//   - Decimals of one scale: decimal(38, scale).
//   - Decimals of different scales: A struct of value and scale, or string if they need more than 38 digits together.
//   - Times, if any has nanoseconds: A struct of value and nanos, in place of timestamp.
//   - Strings, if any is not UTF-8: binary.
//   - uint64: decimal(20,0).
//   - A map whose keys are structs: An array of key and value.
//   - A value that can be nil, as a whole state: A struct with the field value.
//   - A struct without fields: boolean, always true.
//   - A struct within itself: string with JSON.
//   - A flow's key column without a declared type: A struct of kind and text.
//
// An operator that is in the checkpoint or savepoint keeps its watermark from there. Otherwise it takes the one in the
// table's property. A table without that property has none, so sliding windows that had fired before may fire again.
//
// On import, any integer type serves if the values fit, and only a flow's key columns may be null. The job manager
// sorts the whole table in its --dir.
package statetable
