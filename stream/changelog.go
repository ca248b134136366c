package stream

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A changelog is what the graph says about a stream of changes. It decides how an operator finds the
// row that a retraction refers to when no stored row equals it. The zero value promises nothing:
// the stream is a multiset whose changes arrive in any order.
type changelog struct {
	ordered  bool // a retraction never overtakes the insertion of its row
	complete bool // the producer retracts only rows that it has inserted
	// key is a func([]byte, Change[T]) []byte that appends the unique key of a row, or nil.
	key any
	// mapped says that a function of the job has replaced the rows since they had that key. It may
	// have changed the key's fields, so the key is probable but not certain.
	mapped bool
	// appends says that there are no retractions, so that nothing is known of those that a function makes.
	appends bool
}

// A rowKey appends the encoded unique key of a change's row. E is a Change.
type rowKey[E any] = func(dst []byte, change E) []byte

// keyOfRows turns a key function into a rowKey. It returns nil for a key type that KeyBy has refused.
func keyOfRows[E any, K comparable](key func(E) K) any {
	encode, err := kernel.EncoderOf[K]()
	if err != nil {
		return nil
	}
	return func(dst []byte, change E) []byte { return encode(dst, key(change)) }
}

// rowKeyOf returns the key of a changelog whose elements are of type E, or nil if it is unknown.
func rowKeyOf[E any](c changelog) rowKey[E] {
	key, _ := c.key.(rowKey[E])
	if key == nil || !c.mapped {
		return key
	}
	// The job's key function was not written for mapped rows, which may lack a pointer that it
	// follows. Such rows get the empty key.
	return func(dst []byte, change E) (out []byte) {
		defer func() {
			if recover() != nil {
				out = dst
			}
		}()
		return key(dst, change)
	}
}

// ownChanges describes the changes of an operator that retracts only what it has inserted, from the same subtask.
func ownChanges() changelog { return changelog{ordered: true, complete: true} }

// isInserted reports whether f is Inserted, whose changes include no retractions.
func isInserted(f any) bool {
	fn := runtime.FuncForPC(reflect.ValueOf(f).Pointer())
	return fn != nil && strings.HasSuffix(fn.Name(), "/weir/stream.Inserted[...]")
}

// changelogOf describes the changes that arrive at a keyed input. The result must not be asked for
// before the graph is complete, because Parallelism is set after an operator has been added.
func changelogOf(in input) func() changelog {
	return sync.OnceValue(func() changelog { return traceChanges(in, false) })
}

// traceChanges follows an input back to the operator that made its changes. Changes that the job
// makes itself, or reads from a source, count as ordered there only if trusted is set.
func traceChanges(in input, trusted bool) changelog {
	if len(in.refs) != 1 {
		return changelog{}
	}
	o := in.refs[0].op
	switch {
	case o.changelog != nil && in.refs[0].port == 0:
		return o.changelog()
	case o.kind == dataflow.KindSource: // a static table begins with all of its rows
		return changelog{ordered: trusted, complete: o.connector.Options["rows"] == "static"}
	case !slices.Contains([]string{"map", "filter", "flatmap", "process", "call", "lookup", spi.RetimerType}, o.typ):
		return changelog{ordered: trusted}
	}
	before := o.ins[0]
	c := traceChanges(before, trusted)
	sameRows := o.typ == "filter" || o.typ == spi.RetimerType
	if c.appends && !sameRows {
		return changelog{}
	}
	c.ordered = c.ordered && keepsOrder(o) && (trusted || before.elem.Implements(reflect.TypeFor[changing]()))
	c.mapped = c.mapped || !sameRows
	if before.elem != in.elem || o.typ == "flatmap" || o.typ == "process" {
		c.key = nil
	}
	return c
}

// keepsOrder reports whether the rows of one upstream subtask pass through one subtask of a stateless
// operator, in order. Calls do not: a rescale deals out the rows whose calls are in flight.
func keepsOrder(o *opSpec) bool {
	in := o.ins[0]
	if o.typ == "call" || o.typ == "lookup" || len(in.refs) != 1 {
		return false
	}
	return o.parallelism == 1 || in.exchange == dataflow.Forward && o.parallelism == in.refs[0].op.parallelism
}
