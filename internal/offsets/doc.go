// Package offsets compares how far two sources have read the same topic, folder or table.
//
// Concurrency: all values are plain data.
//
// Durability: it stores nothing. It reads the positions that docs/internals/format/positions.md and files.md describe.
package offsets
