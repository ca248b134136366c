// Package debezium decodes Debezium's change events for flows, SQL jobs and Go jobs. An event is Avro, or JSON with or
// without the schema that Kafka Connect's JsonConverter adds.
//
// Concurrency: a Decoder belongs to one goroutine, and several can share their Columns.
//
// Durability: jobs keep Positions in their state, so that encoding never changes.
package debezium
