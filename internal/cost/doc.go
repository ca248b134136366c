// Package cost prices the requests that jobs make of an object store, and estimates them in advance.
// docs/guides/pay.md is the manual.
//
// Concurrency: all functions are pure.
//
// Durability: none.
package cost
