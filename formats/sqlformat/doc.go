// Package sqlformat implements the key and value formats of SQL tables, as Flink defines them: json, debezium-json,
// csv and raw. A record.Format holds their options.
//
// Concurrency: the functions keep no state.
//
// Durability: none.
package sqlformat
