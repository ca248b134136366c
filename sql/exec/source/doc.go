// Package source adds the operators that read a plan's inputs and give them event times and watermarks. It also replays
// dead letters, and writes the sample that shows what each step makes of some records.
//
// Concurrency: one goroutine uses a Builder. The subtasks of a process share its sampler.
//
// Durability: connectors keep their own positions. A source that applies truncations keeps its live keys in state.
//
// # Watermarks of other jobs
//
// The watermark of a reader depends on what the writer does:
//
//   - Advances without rows: Advances with the writer's checkpoint. In another cluster it waits for a commit, which a
//     view makes within a minute.
//   - Is idle: Holds no other input back, in the same cluster. A writer's idle timeout there takes the place of the
//     reader's.
//   - Is stopped: Waits.
//   - Is a view that finishes, also by weir stop --drain: Closes all windows that wait for no other input. The reader
//     keeps running.
//   - Is an INSERT that finishes: No longer waits for it.
//   - Is one of several: Is the lowest of theirs. A stopped one no longer counts when another adds rows an hour after
//     its last commit.
//   - Records none for the column: Follows the other writers, or else trails the newest row by the delay.
package source
