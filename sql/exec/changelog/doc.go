// Package changelog has the operators that rewrite a stream of changes: they turn upserts into a changelog with
// retractions, drop duplicates, and reduce the changes between two checkpoints to their net effect.
//
// Concurrency: a buffer belongs to one subtask.
//
// Durability: the last row of each key and the keys that were seen are keyed state. Buffers are empty at a checkpoint.
package changelog
