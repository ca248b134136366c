// Package source adds the operators that read a plan's inputs and give them event times and watermarks. It also replays
// dead letters, and writes the sample that shows what each step makes of some records.
//
// Concurrency: one goroutine uses a Builder. The subtasks of a process share its sampler.
//
// Durability: connectors keep their own positions. A source that applies truncations keeps its live keys in state.
package source
