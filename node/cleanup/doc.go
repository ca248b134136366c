// Package cleanup deletes what a cluster has stored and no longer needs: packs, the files and logs of DAGs, the logs of
// forgotten jobs, dropped tables, and the checkpoints of abandoned streams. Package checkpoint has the retention of
// checkpoints.
//
// Concurrency: one goroutine of the leader does the cleanup. Anchors.Note may be called from any goroutine.
//
// Durability: a cleanup that is interrupted leaves files that the next one deletes.
package cleanup
