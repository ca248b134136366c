package jsoncodec

import "github.com/weirstream/weir/deltalake/column"

// A template is the text of a JSON object without its values. The records of one source mostly have the same one, and
// comparing it is much faster than finding the column of each name.
type template struct {
	members []templateMember // nil if there is no template
	end     string           // follows the last value
	absent  []int            // columns that no member has

	// After a record that does not fit, pause records are read without a template. penalty is the next pause.
	pause, penalty int
}

type templateMember struct {
	before jsonField // its key is the text from the previous value to this one
	column int       // -1: the value is skipped
	minute minuteCache

	// What match has found in the current record.
	start, end int
	class      valueClass
}

func newTemplateMember(before []byte) templateMember {
	padded := make([]byte, len(before)+vectorBytes) // match loads whole vectors
	n := copy(padded, before)
	m := templateMember{before: jsonField{key: view(padded[:n])}, column: -1}
	m.before.setWords()
	return m
}

// longestPause keeps the cost of trying templates below a percent where records have no common form.
const longestPause = 255

// readByTemplate appends an object that fits the template. Otherwise it reports false, and b may have a part of a row.
func (x *RowReader) readByTemplate(src []byte, b *column.Batch) bool {
	t, i := &x.template, 0
	for rest := t.members; len(rest) > 0; {
		n := match(rest, src, i)
		if n < 0 || !x.appendMatched(rest[:n], src, b) {
			return false
		}
		if n == len(rest) {
			i = rest[n-1].end
			break
		}
		if m := &rest[n]; m.column < 0 {
			i = x.json.skip(m.start)
		} else {
			i = x.value(m.start, &x.schema.Fields[m.column], b.Columns[m.column])
		}
		if i < 0 {
			return false
		}
		rest = rest[n+1:]
	}
	if string(src[i:]) != t.end {
		return false
	}
	for _, c := range t.absent {
		b.Columns[c].AppendNull()
	}
	t.penalty = max(t.penalty-1, 0)
	return true
}

// miss drops the template.
func (t *template) miss() {
	t.members, t.pause, t.penalty = nil, t.penalty, min(2*t.penalty+1, longestPause)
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
	r.members(start, func(name []byte, _, value int) int {
		m := newTemplateMember(r.src[last:value])
		for c := range x.fields {
			if x.fields[c].name == string(name) {
				m.column = c
			}
		}
		if spelled = append(spelled, string(name)); m.column >= 0 {
			repeats = repeats || taken[m.column]
			taken[m.column] = true
		}
		members, last = append(members, m), r.skip(value)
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
	t.members, t.end, t.absent = members, string(r.src[last:]), t.absent[:0]
	for c, has := range taken {
		if !has {
			t.absent = append(t.absent, c)
		}
	}
}
