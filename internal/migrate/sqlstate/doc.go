// Package sqlstate is the part of package migrate that has the earlier layouts of the state of SQL jobs and flows. It
// needs the types of the present ones, and therefore counts as a part of the folder sql.
//
// A layout whose conversion writes other state, such as the pages of a tree, is a stream.Conversion: the restore
// converts all keys before the operator gets a row, and the checkpoint records that. A layout that differs only within
// one value is converted by stream.OnLoad as the value is read from the store, which needs no scan.
//
// Conversions change no stored schema, and release 0.5.0 reads their results.
//
// Concurrency: a converter belongs to one subtask.
//
// Durability: none. The job's next checkpoint stores the result. See docs/internals/format/packed.md and flow.md.
package sqlstate
