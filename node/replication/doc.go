// Package replication manages what the change data capture sources of a cluster hold on their database servers.
//
// A PostgreSQL server retains its log for each replication slot, so a slot that nobody reads fills its disk. This
// package drops the slots that jobs have given up, and tells each source which cluster it belongs to, so that two
// clusters do not choose the same name for a slot.
//
// Concurrency: the functions may be called from any goroutine. One goroutine drops the slots.
//
// Durability: none. A new leader finds the slots that are left in any database that a job still reads.
package replication
