// Package bill lists the expected and the measured request cost of a project's jobs, for plans, status and metrics.
//
// Concurrency: all functions are pure.
//
// Durability: none.
package bill
