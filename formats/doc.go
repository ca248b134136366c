// Package formats finds the codec for the format that a connector declares.
//
// The codecs are in the packages below it: codec for Avro, state and network frames, and jsoncodec, csvcodec and
// protocodec. Code that needs only one format imports that package, and does not link the others.
//
// Concurrency: codecs are safe for concurrent use.
//
// Durability: none.
package formats
