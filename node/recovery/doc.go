// Package recovery backs up a cluster's tokens and DAGs to the checkpoint store, and takes over the work of a lost
// cluster from there. Package jobmanager/journal defines the objects. Package node has the tests that need clusters.
//
// Concurrency: Backups and Recoverer may be used from any goroutine. They belong to one term of a leader.
//
// Durability: a user's change is in the backup when its request returns, unless the store is slow or fails. The
// progress of tasks follows within about a second.
//
// # A store that is an older copy
//
// weir recover compares each job with its Delta tables and views. A job that has not changed them since the backup
// resumes exactly once. One that has, or that reads the table of a job that does not resume, starts from scratch when
// its inputs are up to date, and is listed as failed until then. Its tables keep their rows until it has caught up. One
// that cannot be rebuilt without losing or repeating rows stays failed. A job cannot be compared if it has a
// non-replayable source, or a sink that is no table or was not reached. If no table is newer, the user must then say
// whether the store is current or a backup.
//
// A job is not rebuilt if it was stopped, has a sink that is not a table, or lacks some of its input. Nor is it if a
// view has had another query since, or if a table has other writers or more history than 10,000 commits or its log can
// show. weir recover --force JOB then does what the message says:
//
//   - It resumes the job from its checkpoint, and sinks get the rows since then again. To avoid that in a Delta table,
//     first run the weir table restore of the message, provided that the input since the checkpoint is still there.
//   - It starts the job from scratch if a view is newer, or if the job reads a replaced table as appends. Its tables
//     lose the rows whose input is gone, and other sinks get all rows again.
//
// # What the new cluster already has
//
//   - The new cluster may already have other pipelines. If the old one has DAGs, the new one may have only paused DAGs
//     of the same names.
//   - Its own tokens win over recovered ones of the same name. When you fail back to the original cluster, all tokens
//     there are replaced, so that revoked ones stay revoked.
//   - A task that was running, or that ended in the last second, counts as lost. It is retried if it has retries left,
//     with the same idempotency key.
//   - To discard the backup of a cluster that is gone, delete journal/clusters/ID. Its jobs have journals of their own,
//     so weir recover still resumes them.
//   - weir dev keeps Go jobs only in --dir, so they are recovered as failed. Submit them again, and they resume.
package recovery
