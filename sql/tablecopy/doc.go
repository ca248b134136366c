// Package tablecopy keeps a local copy of a Delta table, in which rows are found by a key.
//
// An entry is stored under its key, its data file and its row number, and never changes. A version is the set of live
// files with their deletion vectors, and readers skip the entries outside it. An update therefore adds the entries of
// new files while nobody sees them, and then switches to the new version in one step. It never reads a removed file or
// an old commit, so the table's retention does not matter. The copy is rewritten locally when half of it is dead.
//
// For a rebuild, a Log says which version each record has met, and the copy holds such versions beside the current one.
//
// A small copy is a hash table. A larger one moves to a Pebble store, where entries are in the order of their keys.
//
// Concurrency: a Copy is safe for concurrent use. Reads go on during an update.
//
// Durability: none. A copy is built from its table again in each process. A Log is stored in checkpoints:
// docs/internals/format/lookup-log.md.
package tablecopy
