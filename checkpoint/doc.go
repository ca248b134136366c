// Package checkpoint decides when checkpoints are taken, what makes one
// complete, and how long it is kept.
//
// The Coordinator and the retention rules are pure: events in, effects out, no
// goroutine, clock, log or I/O. The publishing functions (Publish, Mark, Load)
// are the only I/O, through an objstore.Store and on the caller's goroutine.
//
// Durability: an epoch is complete when the Raft log and the pipeline's journal have its manifest's hash. The manifest
// is written before that, and its markers, if it gets any, afterwards. Format: docs/internals/format/manifest.md.
package checkpoint
