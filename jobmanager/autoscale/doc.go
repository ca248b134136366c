// Package autoscale chooses the default parallelism of a job from its backlog and its busy time.
//
// Like DS2 (Kalavri et al., OSDI 2018), it computes the parallelism in one step, from the rate at which rows arrive
// and the rate at which a busy subtask processes them. That model is wrong in known ways, and each has a rule:
//
//   - Skew hides in averages, so the busiest subtask of each chain counts.
//   - Partitions and key groups cannot be divided, so the subtask with the most of them counts.
//   - A subtask that waits for an external system looks idle until it is overloaded. The throughput that was observed
//     under overload is therefore remembered, and limits a scale-down.
//   - Subtasks may share a bottleneck, such as a database or the cores. A scale-up that did not help is not repeated.
//   - A job that catches up is fully busy at any parallelism. It is left alone if it catches up in time.
//
// Concurrency: a Scaler is confined to its job's driver. It does no I/O and reads no clock.
//
// Durability: none of its own. The driver stores each Decision in the Raft log. Measurements start again with every
// attempt and every leader.
package autoscale
