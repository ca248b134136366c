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
//
// # When it acts
//
// These times are for a window of 30 s, and change in proportion to it.
//
//   - It scales up after two windows in which the arriving rows need over 90 % of the job's capacity, or its backlog
//     would last over 10 minutes. It goes in one step to the parallelism that also clears the backlog in 5 minutes.
//   - It scales down when three quarters of the subtasks would have been enough for 5 minutes, and never while the job
//     has a backlog. If the load soon returns, that delay doubles, up to 80 minutes.
//   - It shrinks a job that no longer fits after task managers were lost, but not below the lower bound.
//
// The autoscaler ignores the first window after a start or a rescale, and any in which an external system is down or
// commits fail. If no source knows its lag, each step doubles the parallelism. It does not scale up if a hot key has
// 80% of the busiest subtask's rows.
//
// An operator that waits for an external system looks idle until it is overloaded. The autoscaler therefore remembers
// for a day how many rows such a subtask could handle. After that, it may scale down once too far, and measure again.
//
// A slow external system and a lack of cores show only when a scale-up has brought less than a quarter of the expected
// gain. The job keeps those subtasks until it has caught up. The autoscaler tries again when the capacity has risen,
// after a day, after an upgrade, or after weir rescale -p auto.
package autoscale
