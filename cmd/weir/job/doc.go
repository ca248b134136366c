// Package job has the commands that start, observe, change and stop the jobs of a cluster, such as weir run, info,
// savepoint and state.
//
// Concurrency: a command runs on one goroutine.
//
// Durability: none. The cluster stores what a command changes.
package job
