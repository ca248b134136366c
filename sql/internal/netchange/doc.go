// Package netchange combines the changes of each key between two checkpoints, in bounded memory.
//
// What does not fit is written to a temporary file in sorted runs. One merge of these combines the changes of each key,
// and a second one restores their order.
//
// Concurrency: a Buffer belongs to one subtask.
//
// Durability: none. A Buffer is drained before each checkpoint, and its files have no names, so a crash leaves none.
package netchange
