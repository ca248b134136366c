// Package audit keeps the audit log of a lake, to which every server and job manager of that lake adds. Its tests
// are in package catalog, which links the object stores already.
//
// Concurrency: a Log may be used from any goroutine. Processes need no coordination.
//
// Durability: a grant or a drop is written before its statement ends, and other entries within 30 seconds. While the
// store fails, entries wait in memory. Format: docs/internals/format/statements.md.
package audit
