// Package model has the data types that the REST API shares with the engine: jobs, checkpoints and the runs of DAGs.
// It lets a client import package api without the job manager and the scheduler.
//
// Package api and the engine's packages name these types by aliases. Their exported fields and methods are therefore
// public API. A struct that appears in a request or a response needs a schema name in web/schema_names.go.
//
// Concurrency: the types are plain values without locks.
//
// Durability: the Raft log and the journals store several of them as JSON, so the names in JSON must not change.
package model
