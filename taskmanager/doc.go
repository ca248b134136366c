// Package taskmanager runs the subtasks that the job manager deploys to one process, like Flink's TaskExecutor. It
// loads a job's code, opens and restores its state stores, uploads their checkpoint files, and reports status and
// metrics.
//
// It connects package actors, which runs subtasks, to package state and to the object store, and it talks to the job
// manager in the messages of internal/control. The decisions that an attempt makes locally are in taskmanager/attempt,
// which does no I/O. This package carries them out.
//
// Concurrency: Send may be called from any goroutine and does not block. Each attempt is owned by one goroutine.
//
// Durability: none of its own. Everything under Options.Dir is a cache and is wiped at start.
package taskmanager
