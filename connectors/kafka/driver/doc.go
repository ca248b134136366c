// Package driver implements the kafka connector: a source that reads partitions
// as splits with positions of its own, and a sink that writes by prepared
// transactions.
//
// Source. No consumer group takes part: subtasks own partitions by spi.OwnsSplit,
// start where the restored positions say, and store group offsets only so that
// lag tools can be used. One goroutine fetches into a queue bounded in bytes; Poll
// decodes from its head into the batch and never waits.
//
// Sink, exactly once. A subtask owns a pool of transactional ids
// "pipeline-sink-subtask-k"; each epoch with records takes a free one. Prepare
// flushes and hands over (id, producer id, producer epoch, EndTxn version); after
// it nothing is produced under that id until Finished, nor under another until the
// brokers have it all: rows stay in order. What they refuse as too large is sent again
// in smaller batches (again.go). The committer sends a raw EndTxn for every handle.
// Start calls InitProducerID for the whole pool, which fences what no manifest names. A
// transaction that the brokers aborted before its commit is written again from its
// aborted records (away.go). No transaction is forgotten until all its partitions have its outcome (outcome.go).
// Each transaction has its own producer epoch, on Kafka 3 too (protocol.go).
//
// Concurrency: Reader and Writer belong to their subtask's turn; what their
// goroutines share with it is behind a mutex named in each struct. A Committer
// is used by one goroutine.
//
// Durability: positions and pool state are in the checkpoint. A prepared
// transaction is durable in the broker for transaction.timeout.ms.
//
// # What can happen to an archive
//
//   - The archive is added to a topic in use: It begins with the records that the topic still has. A plan that needs
//     older ones says since when it has records.
//   - Its job is down for longer than the topic's retention: Replays begin after the gap. The older rows stay in the
//     table.
//   - Compaction removes records before they are archived: Replays read the compacted topic alone, until retention has
//     passed the gap.
//   - The topic is deleted and created again: Sources read only the new topic's records. The old rows stay.
//   - The brokers lose records that are archived: Writing stops, until you move the folder out of the lake.
//   - Another program adds or deletes rows: Sources no longer use that partition of the archive, and plans say why.
//     Compaction does no harm.
//
// # Tests of logins
//
// OAuth, Java's keystores and Kerberos with a keytab are tested against Apache Kafka. For MSK IAM and the vendors'
// files, tests check only the login that Weir sends. They do not run against those services.
package driver
