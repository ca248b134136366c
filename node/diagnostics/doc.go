// Package diagnostics collects the logs and the profiles of a job from the nodes that run it.
//
// Concurrency: a Service may be used from any goroutine. It belongs to one term of a leader.
//
// Durability: the lines of logs are in the checkpoint store, in the format of package internal/joblog.
package diagnostics
