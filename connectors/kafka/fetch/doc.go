// Package fetch reads ranges of a Kafka topic outside a job, without a consumer group.
//
// Concurrency: a Topic is safe for concurrent use. Durability: none; it commits no offsets.
package fetch
