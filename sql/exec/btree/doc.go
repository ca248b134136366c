// Package btree keeps the rows of one key as a B+ tree in keyed state, so that a large key is loaded and checkpointed
// page by page. A timed tree orders its rows by the time at which they expire.
//
// Concurrency: a Forest and a TimedStore belong to one subtask.
//
// Durability: roots and pages are keyed state, and so part of each checkpoint. Layout: docs/internals/format/packed.md.
package btree
