// Package datasets lets a job manager reason about the inputs and outputs of jobs without running them.
//
// A Resolver decides whether two names, paths or URLs mean the same table. It also prepares the environment in which
// the job manager can ask a connector's driver a question, such as whether a topic still has its oldest records.
//
// Concurrency: a Resolver may be used from any goroutine.
//
// Durability: none.
package datasets
