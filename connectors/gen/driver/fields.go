package driver

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/duration"
)

const (
	fieldsPrefix = "fields."
	maxLength    = 1 << 20 // of a string, and of all elements within one value
)

// A generator appends the value of a row, which is a function of the row's number and a seed.
type generator func(to *column.Vector, row int64, seed uint64) error

// mix returns a random number that follows from two others. It is the finalizer of SplitMix64.
func mix(a, b uint64) uint64 {
	x := a*0x9e3779b97f4a7c15 + b
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// between maps a random number to [low, high].
func between(random uint64, low, high int64) int64 {
	offset, _ := bits.Mul64(random, uint64(high-low)+1)
	if uint64(high-low) == math.MaxUint64 {
		offset = random
	}
	return low + int64(offset)
}

func fraction(random uint64) float64 { return float64(random>>11) / (1 << 53) }

// A fieldReader makes generators from the options "fields.PATH.NAME".
type fieldReader struct {
	unread map[string]string
	known  []string
	faults spec.Faults

	start    int64   // the time of row 0, in microseconds
	rate     float64 // rows per second
	rows     int64   // where the shortest sequence ends
	elements int64   // how often the current field occurs in one row; 0 stands for 1
}

func (r *fieldReader) fail(path, name, format string, args ...any) {
	r.faults = append(r.faults, spec.Fault{Option: fieldsPrefix + path + "." + name, Text: fmt.Sprintf("field %s: ", path) + fmt.Sprintf(format, args...)})
}

// setting returns the value of an option of a field, or def if it is absent.
func setting[T any](r *fieldReader, path, name string, def T, parse func(string) (T, error)) T {
	key := fieldsPrefix + path + "." + name
	r.known = append(r.known, key)
	text, ok := r.unread[key]
	if !ok {
		return def
	}
	delete(r.unread, key)
	value, err := parse(text)
	if err != nil {
		r.fail(path, name, "%s is %q: %v", name, text, err)
		return def
	}
	return value
}

func (r *fieldReader) integer(path, name string, def, low, high int64) int64 {
	return setting(r, path, name, def, func(text string) (int64, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < low || n > high {
			return 0, fmt.Errorf("want a whole number from %d to %d", low, high)
		}
		return n, nil
	})
}

func (r *fieldReader) number(path, name string, def, low, high float64) float64 {
	return setting(r, path, name, def, func(text string) (float64, error) {
		x, err := strconv.ParseFloat(text, 64)
		if err != nil || !(x >= low && x <= high) {
			return 0, fmt.Errorf("want a number from %g to %g", low, high)
		}
		return x, nil
	})
}

func (r *fieldReader) choice(path, name string, choices ...string) string {
	return setting(r, path, name, choices[0], func(text string) (string, error) {
		return text, spec.Option{Type: spec.Choice, Choices: choices}.Check(text)
	})
}

// finish returns the mistakes, among them the options that belong to no field.
func (r *fieldReader) finish() error {
	for _, key := range slices.Sorted(maps.Keys(r.unread)) {
		if !strings.HasPrefix(key, fieldsPrefix) {
			continue
		}
		text := fmt.Sprintf("datagen has no option %q for these columns", key)
		if near := dataflow.Nearest(key, r.known); near != "" {
			text += fmt.Sprintf(": did you mean %q?", near)
		}
		r.faults = append(r.faults, spec.Fault{Option: key, Text: text})
	}
	if r.faults == nil {
		return nil
	}
	return r.faults
}

// field returns the generator of a column, or of a part of one.
func (r *fieldReader) field(path string, t *column.Type, nullable bool) generator {
	if r.choice(path, "kind", "random", "sequence") == "sequence" {
		return r.sequence(path, t)
	}
	h := fnv.New64a()
	h.Write([]byte(path)) //nolint:errcheck // a hash does not fail
	own, nulls, value := h.Sum64(), r.number(path, "null-rate", 0, 0, 1), r.random(path, t)
	if nulls > 0 && !nullable {
		r.fail(path, "null-rate", "it cannot be null, so it takes no null-rate")
	}
	return func(to *column.Vector, row int64, seed uint64) error {
		seed = mix(seed, own)
		if nulls > 0 && fraction(mix(seed, 0)) < nulls {
			to.AppendNull()
			return nil
		}
		return value(to, row, seed)
	}
}

func appendCast(to *column.Vector, x column.Scalar) error {
	if cast, ok := x.Cast(to.Type); !ok || !to.AppendScalar(cast) {
		return fmt.Errorf("%s is no %s", x.Text(), to.Type)
	}
	return nil
}

// integerBits has the width of each integer type.
var integerBits = map[column.Kind]int{column.KindByte: 8, column.KindShort: 16, column.KindInteger: 32, column.KindLong: 64}

func integerRange(t *column.Type) (low, high int64) {
	high = math.MaxInt64 >> (64 - cmp.Or(integerBits[t.Kind], 64))
	return -high - 1, high
}

func (r *fieldReader) sequence(path string, t *column.Type) generator {
	for _, name := range []string{"start", "end"} {
		if _, ok := r.unread[fieldsPrefix+path+"."+name]; !ok {
			r.fail(path, "kind", "a sequence needs %s", name)
		}
	}
	if integerBits[t.Kind] == 0 && !slices.Contains([]column.Kind{column.KindFloat, column.KindDouble, column.KindDecimal, column.KindString}, t.Kind) {
		r.fail(path, "kind", "a %s cannot be a sequence: numbers and strings can", t)
	}
	low, high := integerRange(t)
	start := r.integer(path, "start", 0, low, high)
	if last := uint64(r.integer(path, "end", start, start, high) - start); last < uint64(r.rows) {
		r.rows = int64(last) + 1
	}
	return func(to *column.Vector, row int64, _ uint64) error {
		return appendCast(to, column.Scalar{Kind: column.IntScalar, Int: start + row})
	}
}

func (r *fieldReader) random(path string, t *column.Type) generator {
	switch {
	case t.IsVariant() || t.IsInterval():
		r.fail(path, "kind", "datagen makes no %s", t)
		return nil
	case integerBits[t.Kind] > 0:
		low, high := integerRange(t)
		low = r.integer(path, "min", low, low, high)
		high = r.integer(path, "max", high, low, high)
		return func(to *column.Vector, _ int64, seed uint64) error {
			return appendCast(to, column.Scalar{Kind: column.IntScalar, Int: between(seed, low, high)})
		}
	}
	switch t.Kind {
	case column.KindBoolean:
		return func(to *column.Vector, _ int64, seed uint64) error {
			to.AppendBool(seed&1 == 1)
			return nil
		}
	case column.KindFloat, column.KindDouble, column.KindDecimal:
		return r.real(path, t)
	case column.KindString, column.KindBinary:
		return r.text(path)
	case column.KindDate, column.KindTimestamp, column.KindTimestampNTZ:
		return r.time(path)
	default:
		return r.nested(path, t)
	}
}

func (r *fieldReader) real(path string, t *column.Type) generator {
	limit := math.MaxFloat64
	switch t.Kind {
	case column.KindFloat:
		limit = math.MaxFloat32
	case column.KindDecimal: // with no more digits than a double has
		limit = math.Pow10(t.Precision-t.Scale) * (1 - math.Pow10(-min(t.Precision, 15)))
	default:
	}
	low := r.number(path, "min", 0, -limit, limit)
	high := r.number(path, "max", limit, low, limit)
	return func(to *column.Vector, _ int64, seed uint64) error {
		share := fraction(seed)
		return appendCast(to, column.Scalar{Kind: column.FloatScalar, Real: min(high, max(low, low*(1-share)+high*share))})
	}
}

func (r *fieldReader) length(path string, def int64) int64 {
	return r.integer(path, "length", def, 0, maxLength/max(r.elements, 1))
}

func (r *fieldReader) text(path string) generator {
	longest := r.length(path, 100)
	shortest := longest
	if r.choice(path, "var-len", "false", "true") == "true" {
		shortest = min(1, longest)
	}
	return func(to *column.Vector, _ int64, seed uint64) error {
		text := make([]byte, between(seed, shortest, longest))
		for i := range text {
			text[i] = "0123456789abcdef"[mix(seed, uint64(i/16))>>(i%16*4)&15]
		}
		to.AppendBytes(text)
		return nil
	}
}

func (r *fieldReader) time(path string) generator {
	past := setting(r, path, "max-past", 0, func(text string) (time.Duration, error) {
		if err := (spec.Option{Type: spec.Duration, AllowZero: true}).Check(text); err != nil {
			return 0, err
		}
		return duration.Parse(text)
	})
	start, rate := r.start, r.rate
	return func(to *column.Vector, row int64, seed uint64) error {
		millis := int64(float64(row)*1e3/rate) - between(seed, 0, past.Milliseconds())
		return appendCast(to, column.Scalar{Kind: column.TimeScalar, Int: start + 1000*millis})
	}
}

func (r *fieldReader) nested(path string, t *column.Type) generator {
	var parts []generator
	count := int64(1)
	if t.Kind != column.KindStruct {
		count = r.length(path, 3)
		defer func(outer int64) { r.elements = outer }(r.elements)
		r.elements = max(r.elements, 1) * count
	}
	switch t.Kind {
	case column.KindList:
		parts = []generator{r.field(path+".element", t.Elem, true)}
	case column.KindMap:
		parts = []generator{r.field(path+".key", t.Key, false), r.field(path+".value", t.Elem, true)}
	default:
		for _, f := range t.Fields {
			parts = append(parts, r.field(path+"."+f.Name, f.Type, f.Nullable))
		}
	}
	return func(to *column.Vector, row int64, seed uint64) error {
		defer to.AppendElements()
		keys := map[string]bool{}
		for i := range uint64(count) {
			for k, generate := range parts {
				part := to.Children[k]
				if err := generate(part, row, mix(seed, i)); err != nil {
					return err
				}
				if t.Kind != column.KindMap || k > 0 {
					continue
				}
				key := string(part.AppendSortKey(nil, part.Len-1, column.Order{}))
				if keys[key] { // a map has each key once
					part.Truncate(part.Len - 1)
					break
				}
				keys[key] = true
			}
		}
		return nil
	}
}
