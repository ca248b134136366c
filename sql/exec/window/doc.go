// Package window assigns rows to tumbling, sliding, cumulative and session windows, as Flink's window table functions
// do. It also holds the results of windows with an allowed lateness back until they are due. What is computed within a
// window is in the packages aggregate, order and join.
//
// Concurrency: an Assigner never changes, and is shared by subtasks.
//
// Durability: the rows of open sessions and the results that are not yet due are keyed state.
package window
