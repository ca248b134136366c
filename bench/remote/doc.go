// Package remote runs benchmarks on a cluster that is already there, through its REST API.
//
// The jobs are linked into the weir program under the name Pack, so nothing is built or uploaded. Each run has a random
// name, from which the names of its pipelines, topics and database are made. It removes those when it ends, and a lease
// ends its job if the client dies.
//
// Concurrency: a Runner belongs to one goroutine. Durability: none.
package remote
