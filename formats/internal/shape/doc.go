// Package shape describes a Go type for the codecs: the names, offsets, kinds and tags of its fields. It refuses,
// by name, every part of a type that could not be decoded exactly as it was encoded.
//
// A field is named by its tag `weir:"name"`, else by `json:"name"`, else by its Go name in snake case. The tag
// `state:"-"` leaves a field out of every format. These names are part of stored schemas, and must not change.
//
// Concurrency: a Shape is immutable once Of has returned it.
//
// Durability: none.
package shape
