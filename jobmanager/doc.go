// Package jobmanager runs jobs, like Flink's Dispatcher and JobMaster. It records decisions in the Raft log, deploys
// attempts to task managers, drives their checkpoints, restarts them after failures and answers users' requests.
//
// The decisions are made by two state machines without I/O: package fsm for the replicated state, and package job for
// one job. This package carries them out on the Raft log, the object store and the links to task managers. It never
// loads user code: a job arrives as a graph.
//
// Start with manager.go, submit.go and driver.go.
//
// Concurrency: Manager's methods may be called from any goroutine. Each live job that is not suspended has one
// goroutine that owns its job.Driver, and two more for blocking calls: one for the Raft log, and one for the object
// store.
//
// Durability: a change is in the Raft log when its method returns.
package jobmanager
