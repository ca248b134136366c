// Package process manages the child processes of a task manager, which is called their host. There are two kinds:
//   - A worker process runs the subtasks of one Go job, isolated from other jobs. Workers is the host's side, Serve is
//     the worker's side, and protocol.go has the protocol between them.
//   - A task process runs one task of a scheduled DAG. See Tasks.
//
// Concurrency: the methods of Workers and Tasks may be called from any goroutine. Only Close blocks.
//
// Durability: none. Child processes die with their host. A worker's state files stay for a while, as a cache.
package process
