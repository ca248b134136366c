// Package erasures removes the data of some people from a running project, as the GDPR's right to erasure requires:
// from its tables and their history, from the state and the checkpoints of its jobs, from sinks, and from logs.
//
// Package project/erase plans an erasure and orders its steps. Package formats/erasure stores its record in the lake.
// This package supplies the planner with facts about the cluster, and carries out each step. A place that a step cannot
// clean is reported in the record as unreached.
//
// Concurrency: a Coordinator may be used from any goroutine. One goroutine runs the erasures, one after the other.
//
// Durability: all progress is in the lake, and each step can be repeated, so the next leader continues after a crash.
package erasures
