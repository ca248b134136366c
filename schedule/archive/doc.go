// Package archive keeps the history of DAG runs in the cluster's object store.
//
// Each ended run that has left the Raft state is one object. Its key holds what is needed to sort,
// find and expire it, so a new leader rebuilds the index from a listing and reads no object.
//
// Concurrency: an Archive may be used from any goroutine, but only one may call Add and Expire.
//
// Durability: that of the store. Format: docs/internals/format/raft.md.
package archive
