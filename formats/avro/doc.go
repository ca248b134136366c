// Package avro reads Avro values and container files into columns, and writes columns as Avro.
//
// A value is read in two steps. Schema.Open or File.Next checks its encoding, and resolves it to the user's reader
// schema if there is one (resolve.go). A Reader then appends it to the declared columns (reader.go), by the rules in
// match.go. Value.AppendJSON follows the same rules, so a dead letter that is replayed gives the same row.
// docs/connectors/formats.md has the mapping of types. The schema parser is that of package codec.
//
// Concurrency: a Schema, a Type and a Value are immutable. The other types are not safe for concurrent use.
//
// Durability: none.
//
// # The column that each type becomes
//
//   - enum, uuid, null: string.
//   - fixed: binary.
//   - decimal: decimal(p,s). With more than 38 digits, and for big-decimal, a string.
//   - time-millis, time-micros: string, such as 13:05:00.25.
//   - timestamp-*: timestamp.
//   - local-timestamp-*: timestamp_ntz.
//   - duration: struct<months: long, days: long, milliseconds: long>.
//   - A union of null and one type: That type.
//   - Another union: A struct with a member for each branch, such as struct<string: string, Card: struct<...>>.
//   - A record within itself, or without fields: variant.
package avro
