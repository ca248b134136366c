// Package partition keeps the log of one Kafka partition: record batches in segment
// files, who may append to them, and which transactions are open.
//
// All that a Log knows follows from its segments, so what a kill leaves is what the
// next Open finds: a whole number of batches, open transactions that are still open,
// and the sequence numbers by which a repeated request is recognised.
//
// Concurrency: a Log is safe for concurrent use. Appends follow each other; callers
// that wait in Sync share one flush.
//
// Durability: what Append returned survives the end of the process, what Sync
// returned survives the end of the machine. Readers see only the latter. A segment
// file holds nothing but record batches as they travel (see package broker).
package partition
