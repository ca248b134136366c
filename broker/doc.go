// Package broker is the embedded Kafka broker: one node that speaks Kafka's protocol
// and keeps its rules when it is killed. It is for development, tests and single
// machines; nothing is replicated.
//
// File map:
//
//	broker.go        start, stop, what is done from time to time
//	conn.go          connections: requests in order, answers in order
//	apis.go          which requests are served, in which versions
//	cluster.go       who the broker is: versions, metadata, coordinators
//	topics.go        topics and their partitions; admin.go changes them
//	configs.go       the settings of topics that mean something here
//	produce.go       Produce
//	fetch.go         Fetch and looking up offsets
//	transactions.go  the coordinator around package txn
//	group.go         a consumer group and its rebalances; groups.go its requests
//	offsets.go       what groups have read
//	import.go        data folders of releases that embedded another broker
//
// Non-obvious:
//   - An open transaction stays open over a kill, and its time-out begins anew: its
//     owner was given no chance to end it meanwhile.
//   - A request that changes a transaction, a produce included, holds its
//     transactional id's lock until it is written. So nothing is appended behind the
//     markers, and clients never see CONCURRENT_TRANSACTIONS.
//   - The reading goroutine of a connection changes state, in order; the writing one
//     waits: for the disk, for more records, for the other members of a group.
//   - Topics are values: a change puts a new one into the map.
//   - Nothing is deleted by age or size unless the topic says so by
//     retention.ms or retention.bytes of its own and its cleanup.policy includes delete.
//
// Locks, in the order in which they may be held: a transactional id's, a group's,
// Broker.mu, and those of logs and journal.
//
// Concurrency: a Broker is safe for concurrent use.
//
// Durability: an answered request survives a loss of power, but for a failing disk.
// The files are described in docs/internals/format/broker.md.
package broker
