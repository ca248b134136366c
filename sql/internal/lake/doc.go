// Package lake is a session's view of the lake. It finds tables by name, checks rights, gives each statement one
// version of each table, and stages the commits of a transaction.
//
// Concurrency: a Lake belongs to the goroutine of its session. Durability: a staged commit is durable when
// Staging.Publish has returned. Any other change is durable when its call returns.
package lake
