// Package driver follows log files, through their rotations.
//
// A log is one split. What is being read of it are its parts: the file of its name, and before it
// those that it was until it was rotated, which are read to their end first. A part is known again by
// the text before the place up to which it was read, whatever its name is by then.
//
// Concurrency: a reader has one goroutine that reads ahead; Poll and Snapshot are the subtask's.
// Durability: places are in checkpoints (docs/internals/format/files.md).
package driver
