// Package recovery backs up a cluster's tokens and DAGs to the checkpoint store, and takes over the work of a lost
// cluster from there. Package jobmanager/journal defines the objects. Package node has the tests that need clusters.
//
// Concurrency: Backups and Recoverer may be used from any goroutine. They belong to one term of a leader.
//
// Durability: a user's change is in the backup when its request returns, unless the store is slow or fails. The
// progress of tasks follows within about a second.
package recovery
