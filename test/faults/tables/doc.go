// Package tables holds the seeded random test in which streaming sinks, streaming sources, SQL sessions and table
// commands of the built weir act on the same tables. delta-rs judges what is left. docs/testing.md describes it.
//
// Concurrency: each history has a lake and processes of its own. Durability: none.
package tables
