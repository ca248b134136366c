package stream

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
)

// A Stream is the rows that leave an operator. It is a small value: copy it and
// read it as often as needed, every reader gets all rows.
//
// The option methods set options of the operator that made the stream and return
// the same stream, so that they can be chained onto the call.
type Stream[T any] struct {
	_    [0]func(T) // prevents conversion to a stream of other rows
	g    *Graph
	edge *edge
}

// Parallelism sets how many subtasks the operator has; by default as many as the
// job.
func (s Stream[T]) Parallelism(n int) Stream[T] {
	s.edge.setParallelism(n)
	return s
}

// Describe sets a sentence about the operator for people, shown where the graph
// is.
func (s Stream[T]) Describe(text string) Stream[T] {
	s.edge.setDescribe(text)
	return s
}

// Keeps says what the operator's state depends on besides its types and keys: a job whose
// operator says otherwise is refused when it is to go on from that state.
func (s Stream[T]) Keeps(bounds string) Stream[T] {
	s.edge.setKeeps(bounds)
	return s
}

// Refuse lets Build fail with err, unless it is nil. It is for functions that make operators
// of others: what they were given wrong is then reported with all other faults of the job.
func (s Stream[T]) Refuse(err error) Stream[T] {
	s.edge.refuse(err)
	return s
}

// NoChain keeps the operator out of chains: it gets subtasks of its own.
func (s Stream[T]) NoChain() Stream[T] {
	s.edge.setNoChain()
	return s
}

// SlotGroup places the operator's subtasks in slots of that group; operators of
// different groups never share a slot. By default all are in one group.
func (s Stream[T]) SlotGroup(group string) Stream[T] {
	s.edge.setSlotGroup(group)
	return s
}

func (o *opSpec) setParallelism(g *Graph, n int) {
	if n < 1 {
		g.fault("operator %q has parallelism %d: it must be at least 1", o.name, n)
		return
	}
	o.parallelism = n
}

// Union returns a stream with the rows of all given streams, in no particular
// order between them. It is not an operator and costs nothing.
func Union[T any](first Stream[T], others ...Stream[T]) Stream[T] {
	edges := []*edge{first.edge}
	for _, s := range others {
		edges = append(edges, s.edge)
	}
	first.edge = union(edges)
	return first
}

// Rebalance returns the stream with its rows dealt evenly to the subtasks of
// whatever reads it, instead of staying in their subtask.
func Rebalance[T any](s Stream[T]) Stream[T] {
	s.edge = s.edge.routed(dataflow.Rebalance, nil)
	return s
}

// Partition returns the stream with each row going to the subtask, of n, whose number to returns,
// from 0. Rows with a key that operators know go by KeyBy; this is for sinks and calls to the
// outside that gain from having certain rows together.
func Partition[T any](s Stream[T], to func(row T, n int) int) Stream[T] {
	s.edge = s.edge.routed(dataflow.Rebalance, func(row unsafe.Pointer, n int) int { return to(*(*T)(row), n) })
	if to == nil && s.g != nil {
		s.g.fault("a stream of %v is partitioned by no function: give Partition one that returns the number of a subtask", reflect.TypeFor[T]())
	}
	return s
}

// Broadcast returns the stream with every row going to every subtask of whatever
// reads it.
func Broadcast[T any](s Stream[T]) Stream[T] {
	s.edge = s.edge.routed(dataflow.Broadcast, nil)
	return s
}

// A Keyed is a stream whose rows travel to the subtask that owns their key. It is
// what stateful operators read.
type Keyed[K comparable, T any] struct {
	s    Stream[T]
	key  func(T) K
	edge *edge // by hash
}

// Stream returns the rows without their key.
func (k Keyed[K, T]) Stream() Stream[T] { return k.s }

// KeyBy gives every row of the stream a key. It is an edge of the graph and not
// an operator: the key is taken, and hashed, where the row is sent.
//
// Keys may be made of integers, strings, bools, decimals, arrays and structs of these; what
// cannot be a key is reported by Build.
//
// Keys are normalized. A Decimal loses the zeros at the end of its fraction, so 7.5 and 7.50 are
// the key 7.5. A key type with the method NormalizedKey() K is replaced by what that returns.
func KeyBy[T any, K comparable](s Stream[T], key func(T) K) Keyed[K, T] {
	keys, err := kernel.NewKeyFunc(key)
	return Keyed[K, T]{s: s, key: key, edge: s.edge.keyBy(reflect.TypeFor[K](), keys, err)}
}

// WithWildcard returns the rows of k for an operator of Actors, among which some stand for all keys. In the place of a
// row for which is returns true, each key that has state gets rowOf(key), once or twice, and no checkpoint comes
// between them. The actor must not use InPortions for those rows.
func WithWildcard[K comparable, T any](k Keyed[K, T], is func(*T) bool, rowOf func(K) T) Keyed[K, T] {
	k.edge = k.edge.clone()
	k.edge.keys = kernel.WithWildcard(k.edge.keys, is, rowOf)
	return k
}
