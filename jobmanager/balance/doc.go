// Package balance decides which jobs move between task managers, so that all of them carry a similar load. It looks at
// all jobs together. Package job places a single job, and carries a move out by a handover.
//
// Plan is a pure function from nodes and jobs to moves. A Balancer adds one memory to it: since when a node has been out
// of balance. A Meter averages the load that subtasks report.
//
// Concurrency: a Balancer and a Meter each belong to one goroutine. Durability: none; a new leader measures again.
package balance
