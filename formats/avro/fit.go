package avro

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// A Fitter rewrites the values of a schema that Weir has derived into a schema that somebody else owns.
//
// It differs from schema resolution, which serves readers. Names of types do not matter, no field is dropped, and types
// that can never fit are refused before the first value. A narrower type takes the values that it can hold.
type Fitter struct {
	Name string // the full name of the target

	convert conversion
	in      cursor
}

// NewFitter returns a Fitter, or why the schemas do not fit. With nullIsEmpty, as for Go's nil, a null becomes an empty
// array, map or bytes where the target allows no null.
func NewFitter(own string, target Definition, nullIsEmpty bool) (*Fitter, error) {
	from, err := parseTypes(&Definition{Text: own}, Standard)
	if err != nil {
		return nil, err
	}
	to, err := parseTypes(&target, Standard)
	if err != nil {
		return nil, err
	}
	convert, err := fitting{map[[2]*Type]conversion{}, nullIsEmpty}.fit(from[0], to[0])
	return &Fitter{Name: to[0].parsed.Name, convert: convert}, err
}

// Fit returns a value in the target's encoding. The result is valid until the next call.
func (f *Fitter) Fit(value []byte) ([]byte, error) {
	f.in = cursor{src: value, out: f.in.out[:0], keepsBlocks: f.in.keepsBlocks}
	f.convert(&f.in)
	return f.in.out, f.in.result()
}

// A fitting compiles the conversions of a Fitter, from the written type w to the required type r.
type fitting struct {
	open        map[[2]*Type]conversion // of the records that are being compiled, which may contain themselves
	nullIsEmpty bool
}

func (x fitting) fit(w, r *Type) (conversion, error) {
	switch {
	case w.kind == kindUnion:
		return x.fromUnion(w, r)
	case r.kind == kindUnion:
		return x.toUnion(w, r)
	case w.kind == kindRecord && r.kind == kindRecord:
		return x.record(w, r)
	case w.kind == r.kind && (w.kind == kindArray || w.kind == kindMap):
		item, err := x.fit(w.children[0], r.children[0])
		return eachItem(w, item), err
	}
	if convert := fitLeaf(w, r); convert != nil {
		return convert, nil
	}
	return nil, fmt.Errorf("its type is %s, and the schema has %s: cast it", w.label(), r.label())
}

func (x fitting) fromUnion(w, r *Type) (_ conversion, err error) {
	branches := make([]conversion, len(w.children))
	for i, branch := range w.children {
		branches[i], err = x.fit(branch, r)
		switch {
		case err == nil:
		case !branch.isNull():
			return nil, err
		case x.nullIsEmpty && r.meaning == plain && (r.kind == kindArray || r.kind == kindMap || r.kind == kindBytes):
			branches[i] = func(in *cursor) { in.out = append(in.out, 0) }
		default:
			branches[i] = failure("it is null, which the schema does not allow")
		}
	}
	return func(in *cursor) { branches[in.branch(w)](in) }, nil
}

// toUnion takes the branch with w's own name, or else the first that fits.
func (x fitting) toUnion(w, r *Type) (conversion, error) {
	var first error
	for _, sameName := range []bool{true, false} {
		for i, branch := range r.children {
			if (branch.shortName() == w.shortName()) != sameName || branch.isNull() != w.isNull() {
				continue
			}
			convert, err := x.fit(w, branch)
			if err == nil {
				return func(in *cursor) {
					in.out = binary.AppendVarint(in.out, int64(i))
					convert(in)
				}, nil
			}
			first = cmp.Or(first, err)
		}
	}
	return nil, cmp.Or(first, fmt.Errorf("the schema's union has no branch for %s", w.label()))
}

func (x fitting) record(w, r *Type) (_ conversion, err error) {
	pair := [2]*Type{w, r}
	if x.open[pair] != nil {
		return x.open[pair], nil
	}
	columns := make([]column.Field, len(w.names))
	for i, name := range w.names {
		columns[i].Name = name
	}
	from, _ := r.matchFields(columns, true) // an ambiguous column has no field
	for i, name := range w.names {
		if !slices.Contains(from, i) {
			return nil, fmt.Errorf("the schema's %s has no field %s: rename or remove it", r.label(), name)
		}
	}
	fields := make([]conversion, len(from))
	x.open[pair] = eachField(w, r, from, fields)
	defer delete(x.open, pair)
	for k, name := range r.names {
		value, hasDefault := r.parsed.FieldAttributes(k)["default"]
		switch {
		case from[k] >= 0:
			fields[k], err = x.fit(w.children[from[k]], r.children[k])
		case hasDefault && new(defaultEncoder).encode(r.children[k], value):
			fields[k] = defaultOf(r, k)
		default:
			return nil, fmt.Errorf("the schema's field %s has no default: add it to the rows", name)
		}
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", name, err)
		}
	}
	return x.open[pair], nil
}

// fitLeaf returns nil if the types do not fit.
func fitLeaf(w, r *Type) conversion {
	// Flink writes its TIMESTAMP, which has no zone, as an instant in UTC.
	sameClock := w.time.Kind == r.time.Kind || w.time.Kind == column.KindTimestampNTZ && r.time.Kind == column.KindTimestamp
	switch {
	case w.meaning == decimal && r.meaning == decimal && !r.wide:
		return fitDecimal(w, r)
	case w.meaning == temporal && r.meaning == temporal && sameClock && w.time.Unit <= r.time.Unit:
		return roundDown(int64(r.time.Unit / w.time.Unit))
	case w.meaning != r.meaning && (w.meaning != plain || r.meaning != temporal && r.meaning != uuid):
		return nil
	case w.kind == kindLong && r.kind == kindInt && w.meaning == plain:
		return func(in *cursor) {
			n := in.long()
			if n != int64(int32(n)) {
				in.fail(fmt.Errorf("%d does not fit the schema's int", n))
			}
			in.out = binary.AppendVarint(in.out, n)
		}
	case w.kind == kindString && r.kind == kindEnum:
		return func(in *cursor) {
			symbol := string(in.sized())
			i := slices.Index(r.parsed.Symbols, symbol)
			if i < 0 {
				in.fail(fmt.Errorf("the schema's %s has no symbol %.100q", r.label(), symbol))
			}
			in.out = binary.AppendVarint(in.out, int64(i))
		}
	case (w.kind == kindBytes || w.kind == kindFixed) && r.kind == kindFixed:
		return func(in *cursor) {
			b := in.bytes(w)
			if len(b) != r.parsed.Size {
				in.fail(fmt.Errorf("it has %d bytes, and the schema's %s has %d", len(b), r.label(), r.parsed.Size))
			}
			in.out = append(in.out, b...)
		}
	case w.kind == kindBytes && r.kind == kindString, !matches(w, r): // bytes may not be UTF-8
		return nil
	}
	return resolver{}.resolve(w, r)
}

func roundDown(divisor int64) conversion {
	return func(in *cursor) {
		n := in.long()
		quotient := n / divisor
		if n%divisor < 0 {
			quotient--
		}
		in.out = binary.AppendVarint(in.out, quotient)
	}
}

// fitDecimal refuses a value that would lose a digit.
func fitDecimal(w, r *Type) conversion {
	up, down := column.Pow10(r.scale).Big(), column.Pow10(w.scale).Big()
	limit := column.Pow10(r.parsed.Int("precision")).Big()
	tooLong := fmt.Errorf("it has more digits than the schema's %s", r.label())
	return func(in *cursor) {
		d, ok := column.DecimalFromBytes(in.bytes(w))
		n, rest := d.Big(), new(big.Int)
		n.QuoRem(n.Mul(n, up), down, rest)
		size := n.BitLen()/8 + 1
		switch {
		case !ok || rest.Sign() != 0 || n.CmpAbs(limit) >= 0 || r.kind == kindFixed && size > r.parsed.Size:
			in.fail(tooLong)
		case r.kind == kindFixed:
			in.out = append(in.out, twosComplement(n, r.parsed.Size)...)
		default:
			in.out = appendBytes(in.out, twosComplement(n, size))
		}
	}
}
