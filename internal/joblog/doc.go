// Package joblog collects the log of each job in the checkpoint store, where it outlives workers, nodes and leaders.
//
// Every process has a Recorder, which takes lines from a slog.Handler and writes them to objects of its own in the
// job's folder. Read merges the objects of all processes by time. Layout: docs/internals/format/logs.md.
//
// Concurrency: a Recorder may be used from any goroutine, and logging never waits for the store.
//
// Durability: a line is in the store a few seconds after it was logged, or when Recorder.Flush returns. A process that
// is killed loses the lines of those seconds.
package joblog
