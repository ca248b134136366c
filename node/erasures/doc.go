// Package erasures removes the data of some people from a running project: from its tables and their history, from the
// state and the checkpoints of its jobs, from sinks, and from logs.
//
// Package project/erase plans an erasure and orders its steps. Package formats/erasure stores its record in the lake.
// This package gives the first its facts about the cluster, and carries out each step. What a step cannot reach is
// reported in the record.
//
// Concurrency: a Coordinator may be used from any goroutine. One goroutine runs the erasures, one after the other.
//
// Durability: all progress is in the lake, and each step can be repeated, so the next leader continues after a crash.
package erasures
