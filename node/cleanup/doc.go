// Package cleanup deletes what a cluster has stored and no longer needs: packs, the files and logs of DAGs, the logs of
// forgotten jobs, dropped tables, and the checkpoints of abandoned streams. Package checkpoint has the retention of
// checkpoints.
//
// Concurrency: one goroutine of the leader does the cleanup. Anchors.Note may be called from any goroutine.
//
// Durability: a cleanup that is interrupted leaves files that the next one deletes.
//
// # What is removed on nodes
//
// These paths are below --dir. A pack is *needed* while a listed job, a checkpoint, a savepoint or a DAG refers to it.
//
//   - packs, plugins on a task manager: 5 to 15 minutes after their last job has left.
//   - packs, plugins on a job manager: By the leader, 5 to 15 minutes after they are last needed. Unused uploads stay
//     for a day.
//   - state, workers, state.former (local state): When the job ends, or an hour after it left or the node restarted.
//   - tasks: When the DAG task ends, or at the next start.
//   - inbox (write-ahead log of sources): When a checkpoint has the records.
//   - raft: Compacted every 4,096 entries.
//   - The lake's _audit: Until you delete it.
//   - weir.log, audit.log: Rotated at 64 MiB, with three old files.
//
// A task manager logs to standard error, and does not rotate that. It copies at most 256 KiB of the output of workers
// and scripts there in 10 seconds.
//
// # What is removed in the checkpoint store
//
//   - pipelines. Content: Checkpoints. Removed: When they are no longer among the --retained-checkpoints: in batches of
//     16, or after about an hour.
//   - pipelines. Content: A checkpoint from before history was lost. Removed: Like other checkpoints, once the job has
//     taken one a week later.
//   - pipelines. Content: Savepoints. Removed: Only by weir savepoint --dispose.
//   - journal. Content: The history of each pipeline, and backups of tokens and DAGs. Removed: At most about 40 entries
//     stay for each, and one more for each takeover.
//   - cluster/packs, cluster/weir. Content: Packs, and the binaries that plugins were built for. Removed: By an hourly
//     check, once they are not needed and were uploaded more than a day ago.
//   - cluster/mark*. Content: One small object for each cluster that has used the store. Removed: Never.
//   - logs. Content: Logs of jobs, up to 32 MiB each. Removed: When the job has left weir list and its last line is 7
//     days old.
//   - schedules. Content: Files, run history and task logs of DAGs. Removed: With the run history.
//   - projects. Content: The records of projects, and open alerts. Removed: The newest 100 records of each project
//     stay.
//   - .weir-tmp. Content: Unfinished objects of killed processes, if the store is a folder. Removed: When the next
//     process opens the store.
package cleanup
