// Package node has the roles that a weir process can play: job manager, Raft voter, task manager, worker of one job,
// DAG scheduler and ingress. It wires the engine's packages together and is the only one that knows both managers.
//
// StartJobManager and RunTaskManager run the roles of a cluster of several processes. Start runs a job manager with
// one voter and a task manager in one process; package local offers that to users.
//
// The files, by role:
//
//	job manager process   jobmanager.go (elections), bootstrap.go (first start), voters.go (Raft membership),
//	                      peers.go and shared_settings.go (settings must agree), versions.go (rolling upgrades),
//	                      raft_state.go, keys.go
//	leader of one term    cluster.go (Options, Cluster), leader.go (wiring), members.go (task managers), views.go,
//	                      job_runtime.go, endpoints.go, indexes.go, projects.go, recover.go, store_errors.go
//	requests for jobs     submission.go, upgrade.go, restore.go, parameters.go, systems.go
//	DAG scheduler         schedules.go, dag_runs.go, dag_folders.go, dag_code.go, signed_dags.go, scheduled_jobs.go,
//	                      sensors.go, task_api.go
//	task manager          taskmanager.go (the process), agent.go (runs subtasks), attempt_tracker.go, secrets.go,
//	                      task_tokens.go, leave.go (graceful shutdown), load.go
//	worker of one job     job_process.go
//	several roles         address_directory.go, store_marker.go, readiness.go, disks.go, ingress.go
//
// A Cluster holds the components of a leader, and submits jobs. The rest of a node's work is in packages below this
// one, none of which knows Cluster:
//
//	access       the grants of users on jobs, tables, topics, files and secrets
//	cleanup      the garbage collection of shared files
//	datasets     the names of tables, and the drivers of a job's connectors
//	diagnostics  the logs and profiles of jobs
//	erasures     the erasure of people from tables, state, sinks and logs
//	findings     what seems wrong with the data of projects
//	history      the timeline of what jobs, tasks and tables did
//	monitor      status, alerts, lineage and trends
//	packs        the code of jobs, on each node and in the checkpoint store
//	peer         the HTTP between nodes, and the forwarding of requests to the leader
//	projects     the records and settings of projects
//	protocol     the features that all nodes know during a rolling upgrade
//	queries      the planning and tuning of SQL jobs, and the rebuilds of tables
//	recovery     backups and disaster recovery
//	replication  the replication slots of change data capture sources
//	savepoints   savepoint folders, and state as tables
//	statetable   the conversion between keyed state and typed rows
//	status       the problems and the freshness of a project, and its alerts
//	steps        a job's operators, grouped into the steps that its author wrote
//	supervisor   the execution of tasks with Airflow's SDK
//	trends       the metrics of pipelines over the last 24 hours
//
// Package follow is the exception. It starts a Cluster of its own for a streaming query that a user watches.
//
// Concurrency: the methods of Cluster and JobManager may be called from any goroutine.
//
// Durability: the Raft log and packs are in Options.Dir, and checkpoints are in Options.Checkpoints.
package node
