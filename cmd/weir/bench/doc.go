// Package bench is weir bench: the flags and the output of the workloads in the top-level package bench.
//
// Concurrency: workloads run one after the other, most of them in a child process.
//
// Durability: none.
package bench
