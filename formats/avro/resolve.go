package avro

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/internal/logical"
)

// A conversion reads a value of a writer's type, and appends it to the output in the encoding of a reader's type.
type conversion func(in *cursor)

// A resolver compiles conversions by the section "Schema Resolution" of Avro's specification. Types that do not match
// are an error only for the values that have them. It holds the conversions of records, which may be recursive.
type resolver map[[2]*Type]conversion

func failure(format string, args ...any) conversion {
	err := fmt.Errorf(format, args...)
	return func(in *cursor) { in.fail(err) }
}

func (x resolver) resolve(w, r *Type) conversion {
	switch {
	case w.kind == kindUnion:
		branches := make([]conversion, len(w.children))
		for i, branch := range w.children {
			branches[i] = x.resolve(branch, r)
		}
		return func(in *cursor) { branches[in.branch(w)](in) }
	case r.kind == kindUnion:
		return x.toUnion(w, r)
	case !matches(w, r):
		return failure("it was written as %s, which does not resolve to the reader schema's %s", w.label(), r.label())
	case w.kind == kindRecord:
		return x.record(w, r)
	case w.kind == kindArray || w.kind == kindMap:
		return eachItem(w, x.resolve(w.children[0], r.children[0]))
	case w.kind == kindEnum:
		return resolveEnum(w, r)
	case w.meaning == temporal && r.meaning == temporal && w.time.Unit != r.time.Unit:
		return rescale(int64(w.time.Unit / r.time.Unit))
	case w.isInteger() && r.kind == kindFloat:
		return func(in *cursor) { in.out = appendFloat(in.out, float32(in.long())) }
	case w.isInteger() && r.kind == kindDouble:
		return func(in *cursor) { in.out = appendDouble(in.out, float64(in.long())) }
	case w.kind == kindFloat && r.kind == kindDouble:
		return func(in *cursor) { in.out = appendDouble(in.out, float64(in.float())) }
	}
	return func(in *cursor) {
		from := in.at
		in.skip(w)
		in.out = append(in.out, in.src[from:in.at]...)
	}
}

// label names a type in messages.
func (t *Type) label() string {
	if t.meaning == decimal {
		return fmt.Sprintf("decimal(%d,%d)", t.parsed.Int("precision"), t.scale)
	}
	name, _ := t.parsed.Attributes["logicalType"].(string)
	return strings.TrimSpace(cmp.Or(name, t.parsed.Kind) + " " + t.Name())
}

// matches compares two types that are not unions, without their children. Logical types match if no digit is lost.
func matches(w, r *Type) bool {
	if w.meaning != plain && r.meaning != plain {
		if w.meaning != r.meaning || w.time.Kind != r.time.Kind || w.time.Unit < r.time.Unit || w.scale != r.scale {
			return false
		}
	}
	if w.kind != r.kind {
		return slices.Contains(promotions[w.kind], r.kind)
	}
	names := append(codec.AvroAliases(r.parsed.Attributes), r.shortName())
	return w.parsed.Size == r.parsed.Size &&
		slices.ContainsFunc(names, func(name string) bool { return unqualified(name) == w.shortName() })
}

// toUnion prefers the writer's own type to an earlier branch that it can be promoted to, as Avro's Java library does.
func (x resolver) toUnion(w, r *Type) conversion {
	i := slices.IndexFunc(r.children, func(b *Type) bool {
		return b.kind == w.kind && b.Name() == w.Name() && matches(w, b)
	})
	if i < 0 {
		i = slices.IndexFunc(r.children, func(b *Type) bool { return matches(w, b) })
	}
	if i < 0 {
		return failure("it was written as %s, for which the reader schema's union has no branch", w.label())
	}
	branch := x.resolve(w, r.children[i])
	return func(in *cursor) {
		in.out = binary.AppendVarint(in.out, int64(i))
		branch(in)
	}
}

func rescale(factor int64) conversion {
	return func(in *cursor) {
		n := in.long()
		if n*factor/factor != n {
			in.fail(fmt.Errorf("the time %d is out of range in the reader schema's unit", n))
		}
		in.out = binary.AppendVarint(in.out, n*factor)
	}
}

func resolveEnum(w, r *Type) conversion {
	fallback, _ := r.parsed.Attributes["default"].(string)
	return func(in *cursor) {
		symbol := in.symbol(w)
		i := slices.Index(r.parsed.Symbols, symbol)
		if i < 0 {
			i = slices.Index(r.parsed.Symbols, fallback)
		}
		if i < 0 {
			in.fail(fmt.Errorf("the reader schema's %s has neither the symbol %s nor a default", r.label(), symbol))
		}
		in.out = binary.AppendVarint(in.out, int64(i))
	}
}

// eachItem converts an array or a map. It writes each item as a block of its own, unless the cursor keeps the blocks.
// Both are valid. Sinks have always written the first, and the bytes of a key must not change. to_avro writes the
// second, as Spark does.
func eachItem(w *Type, item conversion) conversion {
	return func(in *cursor) {
		for left, begins := int64(0), true; in.more(&left); begins = left == 0 {
			if !in.keepsBlocks {
				in.out = binary.AppendVarint(in.out, 1)
			} else if begins {
				in.out = binary.AppendVarint(in.out, left+1)
			}
			if w.kind == kindMap {
				in.out = appendBytes(in.out, in.sized())
			}
			item(in)
		}
		in.out = append(in.out, 0)
	}
}

func (x resolver) record(w, r *Type) conversion {
	pair := [2]*Type{w, r}
	if x[pair] != nil {
		return x[pair]
	}
	from, fields := make([]int, len(r.children)), make([]conversion, len(r.children))
	x[pair] = eachField(w, r, from, fields)
	for k, name := range r.names {
		from[k] = slices.Index(w.names, name)
		for _, alias := range codec.AvroAliases(r.parsed.FieldAttributes(k)) {
			if from[k] < 0 && !slices.Contains(r.names, alias) {
				from[k] = slices.Index(w.names, alias)
			}
		}
		if from[k] >= 0 {
			fields[k] = x.resolve(w.children[from[k]], r.children[k])
		} else {
			fields[k] = defaultOf(r, k)
		}
	}
	return x[pair]
}

// eachField converts a record. fields[k] makes field k of r from field from[k] of w, or from nothing if that is -1.
func eachField(w, r *Type, from []int, fields []conversion) conversion {
	return func(in *cursor) {
		starts := make([]int, 0, 32)
		for _, t := range w.children {
			starts = append(starts, in.at)
			in.skip(t)
		}
		end := in.at
		if len(in.out) > logical.MaxOutput {
			in.fail(logical.ErrLarge)
		}
		for k := 0; k < len(fields) && in.err == nil; k++ {
			if from[k] >= 0 {
				in.at = starts[from[k]]
			}
			fields[k](in)
			in.failedIn(r.names[k])
		}
		in.at = end
	}
}
