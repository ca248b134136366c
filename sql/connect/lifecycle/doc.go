// Package lifecycle runs a streaming query of Spark Connect: it claims the checkpoint location, keeps the job alive for
// as long as the script, and hands the job's staged output to the script as numbered batches.
//
// Concurrency: the methods of a Query are safe for concurrent use. One goroutine owns its location and its queue.
//
// Durability: the location names the pipeline and records which batches have returned. Positions and state are in the
// cluster's checkpoints. docs/internals/format/spark-stream.md has the layout, and what a kill at each step leaves.
package lifecycle
