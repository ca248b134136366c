// Package traces sends the checkpoints and the starts of jobs to an OpenTelemetry collector.
//
// Concurrency: one goroutine collects and sends the spans.
//
// Durability: none. Spans wait in memory while the collector is down.
package traces
