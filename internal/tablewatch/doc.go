// Package tablewatch lets the readers of a table wait for its next version with few requests.
//
// A process has one Watcher, each attempt a Client, and each reader of a table's log a Follower. A Follower wakes when
// the job manager announces a version or a poll finds one. All followers of a table share their polls. The package
// knows a table only by a key and a function that polls it.
//
// A version is only a hint: the reader finds out from the table what is there. A target is not: it comes with a
// checkpoint, and names the version at which a reader in a diamond must stop. A writer's progress report holds for a
// reader that has reached its version.
//
// Concurrency: one mutex of the Watcher guards everything, and is never held during a request. There are no goroutines.
// One goroutine at a time may call a Follower's Wait.
//
// Durability: none.
package tablewatch
