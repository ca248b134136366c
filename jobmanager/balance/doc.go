// Package balance decides which jobs move between task managers, so that all of them carry a similar load. It looks at
// all jobs together. Package job places a single job, and carries a move out by a handover.
//
// Plan is a pure function from nodes and jobs to moves. A Balancer adds one memory to it: since when a node has been out
// of balance. A Meter averages the load that subtasks report.
//
// Concurrency: a Balancer and a Meter each belong to one goroutine. Durability: none; a new leader measures again.
//
// # Thresholds
//
// A move is a handover, like a rescale, and a node takes part in one at a time. It starts when the imbalance has lasted
// for 30 s, and one second more for each 5 MiB of state that moves. A job that has two more slots on one node than on
// another is spread without that wait. weir nodes moves shows the loads and the coming moves. --stay-put on the job
// managers switches them off, and the command then shows what would move.
package balance
