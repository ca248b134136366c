package jsoncodec

import (
	"encoding/binary"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/jsonscan"
)

// A template is the text of a JSON object without its values. The records of one source mostly have the same one, and
// comparing it is much faster than finding the column of each name.
type template struct {
	members []templateMember // nil if there is no template
	end     string           // follows the last value
	absent  []int            // columns that no member has

	// After a record that does not fit, pause records are read without a template. penalty is the next pause.
	pause, penalty int
	hits           int // records that have fitted it, up to mostInBlock
}

type templateMember struct {
	before jsonField // its key is the text from the previous value to this one
	column int       // -1: the value is skipped
	minute minuteCache
}

// longestPause keeps the cost of trying templates below a percent where records have no common form.
const longestPause = 255

// readByTemplate appends an object that fits the template. Otherwise it reports false, and b may have a part of a row.
func (x *RowReader) readByTemplate(src []byte, b *column.Batch) bool {
	t, i := &x.template, 0
	for k := range t.members {
		m := &t.members[k]
		n := len(m.before.key)
		switch rest := len(src) - i; {
		case rest <= n:
			return false
		case rest >= 8:
			if !m.before.is(src, i, binary.LittleEndian.Uint64(src[i:])) {
				return false
			}
		case string(src[i:i+n]) != m.before.key:
			return false
		}
		if m.column < 0 {
			i = x.json.skipPlain(i + n)
		} else if end := appendPlain(src, i+n, b.Columns[m.column]); end > 0 {
			i = end
		} else {
			i = x.value(i+n, &x.schema.Fields[m.column], b.Columns[m.column])
		}
		if i < 0 {
			return false
		}
	}
	if string(src[i:]) != t.end {
		return false
	}
	for _, c := range t.absent {
		b.Columns[c].AppendNull()
	}
	t.hit(1)
	return true
}

// appendPlain appends the commonest values with less effort than value does: ASCII strings without escapes, and positive
// integers. It returns where the value ends, or 0 for any other.
func appendPlain(src []byte, i int, v *column.Vector) int {
	switch c, kind := src[i], v.Type.Kind; {
	case kind == column.KindString && c == '"':
		if end := jsonscan.Special(src, i+1); end < len(src) && src[end] == '"' {
			v.AppendBytes(src[i+1 : end])
			return end + 1
		}
	case kind == column.KindLong && c-'1' <= 8:
		n := int64(0)
		for k, c := range src[i:min(i+19, len(src))] {
			if c == ',' || c == '}' {
				v.AppendLong(n)
				return i + k
			} else if c-'0' > 9 {
				break
			}
			n = n*10 + int64(c-'0')
		}
	}
	return 0
}

// hit notes that n records have fitted.
func (t *template) hit(n int) {
	t.hits, t.penalty = min(t.hits+n, mostInBlock), max(t.penalty-n, 0)
}

// miss drops the template.
func (t *template) miss() {
	t.members, t.hits, t.pause, t.penalty = nil, 0, t.penalty, min(2*t.penalty+1, longestPause)
}

// learn makes the template of the object at start, which has just been read without an error.
func (x *RowReader) learn(start int) {
	t, r := &x.template, &x.json
	if t.pause > 0 {
		t.pause--
		return
	}
	var members []templateMember
	var spelled []string // the names, if they are no column's own
	taken, last, repeats := make([]bool, len(x.fields)), 0, false
	r.Members(start, func(name []byte, _, value int) int {
		m := templateMember{before: jsonField{key: string(r.Src[last:value])}, column: -1}
		m.before.setWords()
		for c := range x.fields {
			if x.fields[c].name == string(name) {
				m.column = c
			}
		}
		if spelled = append(spelled, string(name)); m.column >= 0 {
			repeats = repeats || taken[m.column]
			taken[m.column] = true
		}
		members, last = append(members, m), r.Skip(value)
		return last
	})
	if repeats || members == nil {
		t.miss()
		return
	}
	for k := 0; k < len(members) && x.names != nil; k++ {
		if c := x.names.Like([]byte(spelled[k])); members[k].column < 0 && c >= 0 && !taken[c] {
			members[k].column, taken[c] = c, true
		}
	}
	t.members, t.end, t.absent = members, string(r.Src[last:]), t.absent[:0]
	for c, has := range taken {
		if !has {
			t.absent = append(t.absent, c)
		}
	}
}

// skipPlain is skip for an index within the text. It is quicker for strings without escapes, and for integers.
func (r *jsonReader) skipPlain(i int) int {
	src, end := r.Src, i+1
	switch c := src[i]; {
	case c == '"':
		if end = jsonscan.Special(src, end); end < len(src) && src[end] == '"' {
			return end + 1
		}
	case c-'1' <= 8:
		for end < len(src) && src[end]-'0' <= 9 {
			end++
		}
		if end < len(src) && src[end] == ',' {
			return end
		}
	}
	return r.Skip(i)
}
