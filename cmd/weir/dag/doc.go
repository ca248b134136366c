// Package dag is weir dag, and the hidden command weir task that runs the built-in kinds of tasks.
//
// Concurrency: a command runs on one goroutine.
//
// Durability: none. The cluster stores what a command changes.
package dag
