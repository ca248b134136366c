// Package node has the roles that a weir process can play: job manager, Raft voter, task manager, worker of one job,
// DAG scheduler and ingress. It wires the engine's packages together and is the only one that knows both managers.
//
// StartJobManager and RunTaskManager run the roles of a cluster of several processes. Start runs a job manager with
// one voter and a task manager in one process; package local offers that to users.
//
// A Cluster holds the parts of a leader, and submits jobs. The rest of a leader's work is in packages below this one,
// none of which knows Cluster:
//
//	access       the grants of users on jobs, tables, topics, files and secrets
//	cleanup      the garbage collection of shared files
//	datasets     the names of tables, and the drivers of a job's connectors
//	diagnostics  the logs and profiles of jobs
//	erasures     the erasure of people from tables, state, sinks and logs
//	monitor      status, alerts, lineage and trends
//	packs        the code of jobs, on each node and in the checkpoint store
//	projects     the records and settings of projects
//	protocol     the features that all nodes know during a rolling upgrade
//	queries      the planning and tuning of SQL jobs, and the rebuilds of tables
//	recovery     backups and disaster recovery
//	replication  the replication slots of change data capture sources
//	savepoints   savepoint folders, and state as tables
//
// Concurrency: the methods of Cluster and JobManager may be called from any goroutine.
//
// Durability: the Raft log and packs are in Options.Dir, and checkpoints are in Options.Checkpoints.
package node
