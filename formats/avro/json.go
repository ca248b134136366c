package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/logical"
)

// AppendJSON appends a value in the notation from which a jsoncodec.RowReader reads the declared columns. Other fields
// have the notation of their own types.
func (v Value) AppendJSON(dst []byte, declared []column.Field) ([]byte, error) {
	p := printer{cursor: cursor{src: v.Data, out: dst}}
	p.row(v.Type, declared)
	return p.out, p.result()
}

// Text is AppendJSON for a dead letter. A field that does not resolve to its column has the notation of its own type,
// and a value without any JSON is returned as it is.
func (v Value) Text(declared []column.Field) []byte {
	p := printer{cursor: cursor{src: v.Data}, lenient: true}
	p.row(v.Type, declared)
	if p.err != nil {
		return v.Data
	}
	return p.out
}

// A printer converts values to JSON.
type printer struct {
	cursor
	lenient bool // a value that does not resolve is no error
}

func (p *printer) set(out []byte, err error) {
	p.out = out
	p.fail(err)
}

func (p *printer) row(t *Type, declared []column.Field) {
	if t.kind == kindRecord && t.meaning == plain {
		p.record(t, declared, nil, true)
	} else {
		p.value(t, nil)
	}
}

func (p *printer) value(t *Type, want *column.Type) {
	var fields []column.Field
	var elem *column.Type
	if want != nil && !want.IsVariant() {
		fields, elem = want.Fields, want.Elem
		if k := t.asBranch(want); k >= 0 {
			p.member(keyOf(fields[k].Name), t, fields[k].Type)
			return
		}
	}
	switch {
	case len(p.out) > logical.MaxOutput:
		p.fail(logical.ErrLarge)
	case t.meaning != plain && t.meaningFor(want) != plain:
		p.logical(t, want)
	case t.kind < kindArray:
		p.scalar(t, want)
	case t.kind == kindUnion:
		p.union(t, want)
	case t.kind == kindRecord:
		p.record(t, fields, elem, false)
	default:
		p.collection(t, fields, elem)
	}
}

// member prints an object with one member.
func (p *printer) member(key string, t *Type, want *column.Type) {
	p.out = append(append(p.out, '{'), key...)
	p.value(t, want)
	p.out = append(p.out, '}')
}

func (p *printer) union(t *Type, want *column.Type) {
	i := p.branch(t)
	switch to := t.route(i, want); {
	case to == direct:
		p.value(t.children[i], want)
	case to >= 0:
		p.member(keyOf(want.Fields[to].Name), t.children[i], want.Fields[to].Type)
	case to == tagged || p.lenient:
		p.member(t.keys[i], t.children[i], nil)
	default:
		const text = "the union has its branch %s, which a %s cannot hold: declare the field as %s, or as variant"
		p.fail(fmt.Errorf(text, t.names[i], want, t.Column()))
	}
}

// record prints a record for a struct with some fields, or for a map of elem.
func (p *printer) record(t *Type, fields []column.Field, elem *column.Type, topLevel bool) {
	var at []int
	if fields != nil {
		at, _ = t.matchFields(fields, topLevel)
	}
	p.enter(t)
	p.out = append(p.out, '{')
	for i := 0; i < len(t.children) && p.err == nil; i++ {
		key, want := t.keys[i], elem
		if at != nil && at[i] >= 0 {
			f := fields[at[i]]
			want = f.Type
			if !strings.EqualFold(f.Name, t.names[i]) {
				key = keyOf(f.Name)
			}
		}
		p.out = append(logical.AppendComma(p.out), key...)
		p.value(t.children[i], want)
		p.failedIn(t.names[i])
	}
	p.out = append(p.out, '}')
	p.leave()
}

// collection prints an array or a map.
func (p *printer) collection(t *Type, fields []column.Field, elem *column.Type) {
	brackets := "[]"
	if t.kind == kindMap {
		brackets = "{}"
	}
	p.enter(t)
	p.out = append(p.out, brackets[0])
	for left := int64(0); p.more(&left); {
		want := elem
		p.out = logical.AppendComma(p.out)
		if t.kind == kindMap {
			key := view(p.sized())
			p.set(logical.AppendText(p.out, key))
			p.out = append(p.out, ':')
			if k := column.FieldIndex(fields, key); k >= 0 {
				want = fields[k].Type
			}
		}
		p.value(t.children[0], want)
	}
	p.out = append(p.out, brackets[1])
	p.leave()
}

func (p *printer) scalar(t *Type, want *column.Type) {
	switch t.kind {
	case kindNull:
		p.out = append(p.out, "null"...)
	case kindBoolean:
		p.out = strconv.AppendBool(p.out, p.boolean())
	case kindInt, kindLong:
		p.out = strconv.AppendInt(p.out, p.long(), 10)
	case kindFloat:
		p.out = logical.AppendFloat(p.out, float64(p.float()), 32) // a double column gets these digits
	case kindDouble:
		p.out = logical.AppendFloat(p.out, p.double(), 64)
	case kindEnum:
		p.text(kindString, []byte(p.symbol(t)), want)
	default:
		p.text(t.kind, p.bytes(t), want)
	}
}

// text prints a string, bytes or a fixed.
func (p *printer) text(k kind, content []byte, want *column.Type) {
	promoted := k == kindBytes && is(want, column.KindString)
	switch {
	case k == kindString && !is(want, column.KindBinary), promoted && utf8.Valid(content):
		p.set(logical.AppendText(p.out, view(content)))
	case p.lenient, want == nil, want.IsVariant(), want.Kind == column.KindBinary,
		k == kindFixed && want.Kind == column.KindString:
		p.out = logical.AppendBytes(p.out, content)
	case promoted:
		p.fail(errors.New("its bytes are not UTF-8, so a string cannot hold them: declare the field as binary"))
	default:
		p.fail(fmt.Errorf("it has bytes, which a %s cannot hold: declare the field as binary", want))
	}
}

func (p *printer) logical(t *Type, want *column.Type) {
	quoted := !is(want, column.KindDecimal)
	switch t.meaning {
	case temporal:
		p.out = t.time.Append(p.out, p.long())
	case decimal:
		p.set(logical.AppendDecimal(p.out, p.bytes(t), t.scale, quoted && t.wide))
	case bigDecimal:
		inner := cursor{src: p.sized()}
		p.set(logical.AppendDecimal(p.out, inner.sized(), int(inner.long()), quoted))
		p.fail(inner.err)
	case variableDecimal:
		scale := int(p.long())
		p.set(logical.AppendDecimal(p.out, p.sized(), scale, quoted))
	case uuid:
		b := p.word(16)
		p.out = fmt.Appendf(p.out, `"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	case duration:
		b, part := p.word(12), binary.LittleEndian.Uint32
		p.out = fmt.Appendf(p.out, `{"months":%d,"days":%d,"milliseconds":%d}`, part(b), part(b[4:]), part(b[8:]))
	default:
		p.scalar(t, want)
	}
}

// view is b as a string, for uses during which b does not change.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
