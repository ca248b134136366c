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
package codec
