// Package parts measures the steps that no engine can leave out of a workload of weir bench: making or
// decoding its rows, hashing their keys, one update of a table, and encoding what is kept or written.
//
// Each step is a plain loop over the workload's own rows, a block of them at a time. What counts is
// the CPU time of that loop's thread, so the collector's work is in no part. Neither is a workload's own computing.
//
// Concurrency: Measure may be called from anywhere. Durability: none.
package parts
