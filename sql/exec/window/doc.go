// Package window assigns rows to tumbling, sliding, cumulative and session windows, as Flink's window table functions
// do. For windows with an allowed lateness, it also holds results back until the window ends. The packages aggregate,
// order and join compute what is within a window.
//
// Concurrency: an Assigner never changes, and is shared by subtasks.
//
// Durability: the rows of open sessions and the results that are not yet due are keyed state.
package window
