// Package child starts and supervises child processes, so that none outlives this process.
//
// Start returns a Process, which signals, stops and reaps the child with its process group. Callers keep only their
// protocol and the decision to restart. A Folder is a temporary folder that does not outlive this process either.
//
// Concurrency: a Process is safe for concurrent use.
//
// Durability: none.
package child
