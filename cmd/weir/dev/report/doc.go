// Package report tells when weir dev --until-done has read all input, and reports what its jobs have written.
//
// Concurrency: it keeps no state.
//
// Durability: each run replaces report.json.
package report
