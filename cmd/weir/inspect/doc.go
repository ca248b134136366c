// Package inspect is weir inspect, which prints Weir's storage formats for debugging.
//
// Concurrency: a command runs on one goroutine.
//
// Durability: it only reads.
package inspect
