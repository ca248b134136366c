// Package aggregate has the operators of GROUP BY. An aggregate without windows (updating*.go) updates its results as
// its input changes. An aggregate in windows (window*.go, flow_window*.go) emits a result when its window closes, or
// updates the result while the window is open.
//
// Concurrency: a compiled aggregate is shared by its subtasks and never changes.
//
// Durability: accumulators are keyed state. Layouts: docs/internals/format/packed.md, and flow.md for a flow's window.
package aggregate
