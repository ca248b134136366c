// Package freshness derives the checkpoint intervals of jobs from the freshness goals of their outputs.
// docs/guides/pay.md is the manual.
//
// Concurrency: Solve is a pure function. Durability: none.
package freshness
