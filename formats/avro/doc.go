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
package avro
