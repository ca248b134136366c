// Package codec encodes Go values as Avro, for state, network frames and Avro
// topics. A type is compiled once into a list of instructions over field offsets,
// so that only maps need reflection for each row.
//
// From the type's shape (formats/internal/shape) come the Avro schema, its encoder,
// and the decoder for any compatible earlier schema (resolve.go).
//
// What is exact: a value decoded from its encoding is deeply equal to it, with nil
// and empty slices and maps kept apart and the bits of floats kept, except that a
// time.Time comes back in UTC without its monotonic reading.
//
// Field names: tag `weir:"name"`, else `json:"name"`, else the Go name in snake
// case. `state:"-"` leaves a field out everywhere.
//
// Values as bytes, in Avro's binary encoding; varint is Avro's zigzag:
//
//	bool, int*, uint8..32   boolean; int or long as a varint
//	uint, uint64            fixed(8) weir_uint64, big-endian
//	float32, float64        float, double: the bits, little-endian
//	string                  string
//	[]byte                  union of null and bytes
//	[n]byte                 fixed(n)
//	time.Time               record weir_time {seconds long, nanos int}, UTC, since 1970
//	time.Duration           long, nanoseconds
//	Decimal                 record weir_decimal {unscaled bytes, scale int}
//	struct                  record; embedded structs flattened
//	*T                      union of null and T; of a record {value T} if T is a union
//	[]T                     union of null and array of T, in one block
//	[n]T                    array of T
//	map[K]V                 union of null and array of records {key K, value V},
//	                        sorted by the bytes of the key
//
// A row of state has its schema's number before it (state.go), a row of a frame
// its length (batch.go).
//
// Concurrency: compiled types and codecs are immutable and may be used from
// anywhere; an Arena and a Channel are their user's alone. Durability: none.
//
// # Dictionaries
//
// Streams repeat thousands of strings, such as products or shops. Sent in full, each would be copied four times on its
// way to another process, and every key that stores it there would have its own copy.
//
// Both ends of a channel therefore keep a dictionary for each string field, and rows carry numbers. A channel is
// ordered, loses nothing and ends with its attempt, so the two ends need no further messages, and dictionaries are
// never stored.
//
// The sender alone decides. If a field's strings repeat too rarely, it goes without a dictionary for a number of rows
// that doubles each time. A useful dictionary is started afresh when it is full, which frees the strings that it kept
// alive.
//
// # Limits
//
//   - The dictionaries of one edge take 32 MiB at all senders together, and the same at the receivers, in addition to
//     --state-budget. At a parallelism of 64, a channel thus has 8 KiB, which is enough for countries but not for
//     products. Subtasks that shared a larger dictionary would contend for its lock.
//   - Strings in slices, in maps and behind pointers have no dictionary. Neither do the rows of flows.
//   - A dictionary that does not fit into the CPU cache saves only network traffic and the receiver's memory.
package codec
