// Package access enforces the grants of the catalog on jobs and on requests to a job manager.
//
// A job opens tables, topics, files and secrets with the access of its node. So the grants are checked against the
// user who submits the job or asks for its data, and the Watcher checks them again while the job runs.
//
// A Permit decides for one user about one dataset. The Guard
// of a leader makes permits for the caller of a context, and applies them to whole jobs. A context without a caller
// belongs to the program itself, which may do anything.
//
// Concurrency: a Guard and a Permit may be used from any goroutine.
//
// Durability: none. The grants are in the lake.
package access
