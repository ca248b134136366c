// Package kernel holds the operators of the engine: batches, routers, the typed half of sources, and keyed state.
//
// Package stream gives it the types and functions of a job, so it is part of every
// plugin; the host sees only the interfaces of package spi.
//
// Only code that reads or writes a row by value is generic. Go compiles every method of a generic type, promoted ones
// included, for each instantiation and in each package that can see it. Operators therefore know the types of a job
// by descriptors (RowType, KeyFunc, Aggregator), and pass rows, keys and states by address to small typed functions.
// The signatures of package stream guarantee that these types agree. Graph-building helpers are marked go:noinline
// where generic callers would otherwise each get a copy.
//
// Concurrency: everything here is confined to the turn of one subtask unless a
// type says otherwise. Nothing starts a goroutine, reads a clock or does I/O.
//
// Durability: none of its own; state is rows handed to the host (spi.Frozen).
package kernel
