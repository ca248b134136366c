// Package monitor observes the projects, jobs and DAGs of a cluster on its leader. It reports status and lineage,
// sends alerts and OpenLineage events, and records trends. Its tests need a cluster, and are in package node.
//
// Concurrency: the owner of a Monitor calls Start and Close, in that order. Between them, any goroutine may call the
// other methods.
//
// Durability: open incidents and trends are in the checkpoint store, where the next leader finds them.
package monitor
