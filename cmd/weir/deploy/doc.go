// Package deploy sends jobs, DAGs and projects to a cluster, and waits until they run. It has no commands of its own.
//
// Concurrency: a Session belongs to the goroutine of its client.Conn.
//
// Durability: none. The packs that it builds are temporary files.
package deploy
