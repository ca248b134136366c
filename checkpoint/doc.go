// Package checkpoint decides when a job takes checkpoints, when one is complete, and how long it is kept. It also reads
// and writes checkpoints in the object store.
//
// Terms:
//   - An epoch is the id of a checkpoint. A pipeline never uses an epoch twice.
//   - A part is one subtask's contribution to a checkpoint.
//   - The manifest lists all parts of a checkpoint, like Flink's _metadata file.
//   - An epoch is complete when the Raft log and the pipeline's journal (its history in the checkpoint store) have the
//     manifest's hash. Only then may sinks commit.
//   - An epoch is finished when every sink has committed its output.
//
// Concurrency: the Coordinator, the Gatherer and the retention rules have no goroutine, clock, log or I/O, so the
// simulated cluster runs the same code as the real one. Only the methods of Objects and Source do I/O. They use an
// objstore.Store on the caller's goroutine.
//
// Durability: the manifest is written before its epoch is complete, and its markers, if it gets any, afterwards.
// Format: docs/internals/format/manifest.md.
package checkpoint
