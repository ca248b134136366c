// Package journal keeps the history of statements in the lake, through which one session can also cancel a statement
// of another.
//
// Concurrency: one goroutine calls a Journal, which writes from a goroutine of its own. Durability: best effort,
// about once a second. Format: docs/internals/format/statements.md.
package journal
