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
//
// # Stored format
//
// weir broker --dir DIR stores a journal and the record batches of each partition. weir dev uses DATA/broker as that
// folder. The packages broker/journal and broker/partition write and read the files.
//
//	DIR/journal                                  all state other than records
//	DIR/partitions/TOPIC.ID-PARTITION/BASE.dat   record batches; BASE is the first offset
//
// # Segments
//
// A .dat file is a sequence of Kafka record batches (magic 2) in their wire format. Each batch has its final offset and
// leader epoch 0, and control batches end transactions. Nothing else is stored. The broker derives offsets, open and
// aborted transactions, sequence numbers and the indexes by offset and time from a scan of the batch headers.
//
//   - A new file starts when segment.bytes would be exceeded. The previous file is flushed first, so only the last file
//     can end in the middle of a batch.
//   - In the last file, a batch that is incomplete or has a wrong checksum is truncated. Damage anywhere else prevents
//     the start, and the error names the file.
//   - A batch without records preserves the offsets of records that were removed.
//   - Compaction leaves gaps between offsets. It writes consecutive segments to compacting.new, renames that over the
//     first of them, and deletes the others. At startup, a segment that an earlier one covers is deleted.
//
// # Journal
//
//	"weirbrk1" | entry | entry | ...          entry: 4 length | 4 crc32c | length bytes of JSON
//
// Numbers are little-endian, and the checksum (Castagnoli) covers the JSON. The JSON is a list of changes {"k": key,
// "v": value}, where a change without v is a deletion. An entry is atomic, and the last one may be truncated.
//
// If the file is larger than 4 MiB and four times as large as the state that it describes, it is rewritten as one
// entry. The open file is locked, so only one broker can use a folder.
//
//   - cluster: The cluster's id.
//   - producers: Producer ids below this one have been assigned.
//   - topic/NAME: The topic's id, folder, number of partitions and settings.
//   - start/FOLDER: The first offset of a partition after records were deleted.
//   - txn/ID: The producer id and epoch, the phase, and the partitions and offsets of the open transaction.
//   - group/NAME: The generation and members of a stable consumer group.
//   - offset/GROUP\0TOPIC\0PARTITION: The group's committed offset.
//
// # Order of writes
//
// A partition is recorded in the journal before a transaction's first record is written to it. A transaction ends in
// three steps:
//
//   - Its outcome is written to the journal and flushed.
//   - Markers are written to its partitions and flushed.
//   - The journal records that it is complete, together with the offsets that it commits.
//
// At startup, the broker repeats any steps that are missing after the first.
//
// Folders from releases up to December 2026 have meta.json and other files instead of a journal. They are converted at
// the first start.
//
// # Settings of topics
//
//   - max.message.bytes, message.timestamp.*, segment.bytes: Applied to every write.
//   - retention.ms, retention.bytes, segment.ms: Applied every 15 seconds, to whole segments. By default, records are
//     kept forever.
//   - cleanup.policy, min.compaction.lag.ms, max.compaction.lag.ms, min.cleanable.dirty.ratio: As in Kafka. To compact
//     a small topic soon, set max.compaction.lag.ms.
//   - delete.retention.ms: Counts from a tombstone's first compaction, and again after a restart.
//   - flush.messages, flush.ms: Always met.
//   - Others, and numbers outside Kafka's range: Stored without effect, with a warning in the log.
package broker
