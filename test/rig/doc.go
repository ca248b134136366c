// Package rig runs the built weir and other programs for tests: commands that end, servers that are signalled and
// killed, and the files and ports that they need. It links nothing of the engine. Package cluster, below it, runs a
// cluster in the test's own process.
//
// A function that takes a test fails it at an error, and whatever it starts ends with that test.
//
// Concurrency: parallel tests may use the package. What can fail a test must be called on that test's goroutine.
//
// Durability: none.
package rig
