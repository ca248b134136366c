// Package aggregate has the operators of GROUP BY. An aggregate without windows updates its results with each change.
// One in windows emits a result when its window closes, or updates it while the window is open.
//
// Concurrency: a compiled aggregate is shared by its subtasks and never changes.
//
// Durability: accumulators are keyed state. Layouts: docs/internals/format/packed.md, and flow.md for a flow's window.
package aggregate
