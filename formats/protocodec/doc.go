// Package protocodec reads and writes Go structs as Protobuf messages, without generated code.
//
// It needs only Protobuf's wire format and the interfaces of its descriptors. To read messages of another
// definition, compile that with package protofile and pass it to Codec.Resolve.
//
// Concurrency: a Codec and a Decoder are immutable.
//
// Durability: none.
//
// # The column that each type becomes
//
//   - uint32, fixed32: long.
//   - uint64, fixed64: decimal(20,0).
//   - An enum: string: the name, or the digits of an unknown value.
//   - oneof, optional, wrappers such as StringValue: A column for each field, which is null if that is not set.
//   - google.protobuf.Timestamp: timestamp.
//   - confluent.type.Decimal: string.
//   - Struct, Value, a message within itself or without fields: variant.
package protocodec
