// Package wire declares the messages of Spark Connect that Weir understands, and encodes them as Protocol Buffers.
//
// A message is a struct whose fields have the protocol's names, and their numbers in the tag pb. The members of a oneof
// are ordinary fields. A scalar is a pointer only where its absence differs from its zero value. A test compares the
// declarations with the descriptors of the pinned client.
//
// Concurrency: the functions are safe for concurrent use. Durability: none.
package wire
