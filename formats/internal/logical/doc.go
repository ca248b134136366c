// Package logical has what the formats with schemas share: the logical types of Avro, Kafka Connect and Debezium, the
// column types of records, and the JSON notation that a jsoncodec.RowReader reads into those types.
//
// Concurrency: the functions keep no state, and an Expansion belongs to one goroutine. Durability: none.
package logical
