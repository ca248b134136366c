package logical

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
)

// Limits, because a few bytes of a schema or a value can stand for a huge one.
const (
	MaxDepth  = 100      // of a value
	MaxOutput = 64 << 20 // bytes of JSON for one value
	MaxTypes  = 10_000   // records in the type of one schema; the others are variants
)

// ErrLarge is the error of a value beyond MaxOutput.
var ErrLarge = fmt.Errorf("the value has more than %d MiB as JSON", MaxOutput>>20)

// TypesOf returns the fields of a struct as record.Envelope.Types has them, and nil for other types.
func TypesOf(t *column.Type) []byte {
	if t == nil || t.Kind != column.KindStruct || t.IsVariant() {
		return nil
	}
	text, _ := column.NewSchema(t.Fields...).MarshalJSON() // it fails only for invalid types
	return text
}

// An Expansion makes the struct types of records, which are identified by a K.
type Expansion[K comparable] struct {
	open  map[K]bool
	count int
}

// Record returns a struct, or a variant for a record that is within itself or has no fields, as no struct can be.
func (x *Expansion[K]) Record(id K, fields func() []column.Field) *column.Type {
	x.count++
	if x.open[id] || x.count > MaxTypes {
		return column.VariantType()
	}
	if x.open == nil {
		x.open = map[K]bool{}
	}
	x.open[id] = true
	defer delete(x.open, id)
	if all := fields(); len(all) > 0 {
		return column.StructOf(all...)
	}
	return column.VariantType()
}
