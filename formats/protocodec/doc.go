// Package protocodec reads and writes Go structs as Protobuf messages, without generated code.
//
// It needs only Protobuf's wire format and the interfaces of its descriptors. To read messages of another
// definition, compile that with package protofile and pass it to Codec.Resolve.
//
// Concurrency: a Codec and a Decoder are immutable.
//
// Durability: none.
package protocodec
