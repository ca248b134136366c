// Package node has the roles that a weir process can play: job manager, Raft voter, task manager, worker of one job,
// DAG scheduler and ingress. It wires the engine's packages together and is the only one that knows both managers.
//
// StartJobManager and RunTaskManager run the roles of a cluster of several processes. Start runs a job manager with
// one voter and a task manager in one process; package local offers that to users.
//
// Cluster forwards the rest of a leader's work to packages that do not know it: projects has the records and settings
// of projects, monitor has status, alerts, lineage and trends, and recovery has backups and disaster recovery.
//
// Concurrency: the methods of Cluster and JobManager may be called from any goroutine.
//
// Durability: the Raft log and packs are in Options.Dir, and checkpoints are in Options.Checkpoints.
package node
