// Package frame is the wire format of the data exchange between worker processes. One connection carries the items
// and the credit of many channels, as frames of at most 256 KiB. Each frame has its channel, attempt, sequence number
// and checksum. A larger item is split into several frames.
//
// The encoding of the rows themselves is up to a Codec.
//
// Concurrency: an Assembler belongs to one goroutine. The functions are safe for concurrent use.
//
// Durability: none. docs/internals/format/frame.md specifies the layout.
package frame
