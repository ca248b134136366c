package jsoncodec

import (
	"encoding/binary"
	"reflect"
	"strconv"
	"unsafe"

	"github.com/weirstream/weir/internal/jsonscan"
)

// object reads an object into the struct at p. Fields are expected in the order
// of the struct, which costs one comparison each; others are looked up.
func (r *jsonReader) object(n *jsonNode, i int, p unsafe.Pointer) int {
	src, start, record := r.Src, i, r.record
	if src[i] != '{' {
		return r.Want(i, "an object")
	}
	if r.record = false; !r.Enter(i) {
		return -1
	}
	met := jsonMet{}
	if i = jsonscan.SkipSpace(src, i+1); i < len(src) && src[i] == '}' {
		return r.objectEnd(n, start, i, record, &met)
	}
	for next := 0; ; {
		var f *jsonField
		own := true // the field's name, as it is
		if len(src)-i >= 8 {
			word := binary.LittleEndian.Uint64(src[i:])
			for k := next; k < len(n.fields) && k < next+4; k++ {
				if c := &n.fields[k]; c.is(src, i, word) {
					f = c
					i += len(c.key)
					break
				}
			}
		}
		if f == nil {
			if f, own, i = r.name(n, i, &met); i < 0 {
				return -1
			}
		}
		if i < len(src) && src[i] <= ' ' {
			i = jsonscan.SkipSpace(src, i)
		}
		if f != nil {
			next = f.i + 1
			if !own || met.some {
				met.spelt(f, own, p)
			}
			met.set(f.i, true)
			if i = r.value(f.node, i, unsafe.Add(p, f.off)); i < 0 {
				return r.FailIn("." + f.name)
			}
		} else if i = r.Skip(i); i < 0 {
			return -1
		}
		if i < len(src) && src[i] <= ' ' {
			i = jsonscan.SkipSpace(src, i)
		}
		if i >= len(src) {
			return r.Fail(i, "the object does not end")
		}
		switch src[i] {
		case ',':
			if i++; i < len(src) && src[i] <= ' ' {
				i = jsonscan.SkipSpace(src, i)
			}
		case '}':
			return r.objectEnd(n, start, i, record, &met)
		default:
			return r.Fail(i, "want a comma or the end of the object, found "+r.Describe(i))
		}
	}
}

// jsonMet is the fields that an object named. A field's own name wins over others
// that stand for it.
type jsonMet struct {
	fieldSet
	some  bool     // loose is not empty
	loose fieldSet // of these, the ones that another spelling named
}

// spelt notes whether f was met by its own name, which makes place for it where
// another spelling was there before.
func (m *jsonMet) spelt(f *jsonField, own bool, p unsafe.Pointer) {
	if own && m.loose.has(f.i) {
		reflect.NewAt(f.node.shape.Type, unsafe.Add(p, f.off)).Elem().SetZero()
	}
	m.some = true
	m.loose.set(f.i, !own)
}

// objectEnd passes over the brace at i. A record must have named a field.
func (r *jsonReader) objectEnd(n *jsonNode, start, i int, record bool, met *jsonMet) int {
	r.Depth--
	if !record || len(n.fields) == 0 || !met.empty() {
		return i + 1
	}
	var found []string
	in := jsonscan.Scanner{Src: r.Src}
	for at := jsonscan.SkipSpace(r.Src, start+1); r.Src[at] == '"'; {
		s, next := in.String(at, "")
		if next < 0 {
			break
		}
		found = append(found, clip(s))
		at = jsonscan.SkipSpace(r.Src, in.Skip(jsonscan.SkipSpace(r.Src, jsonscan.SkipSpace(r.Src, next)+1)))
		if r.Src[at] == ',' {
			at = jsonscan.SkipSpace(r.Src, at+1)
		}
	}
	if len(found) == 0 && n.bare {
		return i + 1
	}
	return r.Fail(start, n.names.None(n.shape.Type.String(), found).Error())
}

// name reads a name and its colon; f is nil for names that the struct lacks, and
// for other spellings of one that was there.
func (r *jsonReader) name(n *jsonNode, i int, met *jsonMet) (f *jsonField, own bool, next int) {
	start := i
	s, i := r.String(i, "a field name")
	if i < 0 {
		return nil, false, -1
	}
	at, own := n.names.Find(s)
	switch {
	case own, at >= 0 && !met.has(at):
		f = &n.fields[at]
	case at >= 0 && met.loose.has(at):
		return nil, false, r.Fail(start, strconv.Quote(clip(s))+" is a second name of the field "+n.fields[at].name)
	case r.only:
		return nil, false, r.Fail(start, strconv.Quote(clip(s))+" is no field of "+n.shape.Type.String())
	}
	if i = jsonscan.SkipSpace(r.Src, i); i >= len(r.Src) || r.Src[i] != ':' {
		return nil, false, r.Fail(i, "want a colon, found "+r.Describe(i))
	}
	return f, own, i + 1
}

// A fieldSet is the fields that were met in an object.
type fieldSet struct {
	bits [4]uint64
	more map[int]bool // from 256 on
}

func (s *fieldSet) has(i int) bool {
	if i < 256 {
		return s.bits[i>>6]&(1<<(i&63)) != 0
	}
	return s.more[i]
}

func (s *fieldSet) set(i int, to bool) {
	switch {
	case i >= 256:
		if s.more == nil {
			s.more = map[int]bool{}
		}
		s.more[i] = to
	case to:
		s.bits[i>>6] |= 1 << (i & 63)
	default:
		s.bits[i>>6] &^= 1 << (i & 63)
	}
}

func (s *fieldSet) empty() bool { return s.bits == [4]uint64{} && len(s.more) == 0 }
