package jsoncodec

import "github.com/weirstream/weir/deltalake/column"

// The records of a block. The most still fit into the processor's first cache, and the fewest repay its overhead.
const fewestInBlock, mostInBlock = 4, 64

// ReadMany appends some records from the first on, as Read would, and returns how many. It stops at one that is bad or
// has another form, and may stop anywhere else. The caller gives that one to Read.
//
// It reads a block of records member by member. Within a record, each member has to wait for the end of the one before.
// Across records the processor overlaps that work, and predicts the branches, because the type stays the same.
func (x *RowReader) ReadMany(records [][]byte, b *column.Batch) (read int) {
	t := &x.template
	for t.members != nil {
		n := min(len(records)-read, t.hits, mostInBlock) // a miss wastes no more than the template has gained
		if n < fewestInBlock {
			break
		}
		fit := x.readBlock(records[read:read+n], b)
		read += fit
		t.hit(fit)
		if fit < n {
			break
		}
	}
	return read
}

// readBlock appends the records before the first that does not fit the template, and returns how many those are.
func (x *RowReader) readBlock(records [][]byte, b *column.Batch) int {
	var block [mostInBlock]cursor
	t, cursors := &x.template, block[:len(records)]
	for k, src := range records {
		cursors[k].limit = matchLimit(src)
	}
	for k := range t.members {
		cursors = cursors[:x.readMember(&t.members[k], records, cursors, b)]
	}
	n := 0
	for n < len(cursors) && t.endsWith(records[n][cursors[n].end:]) {
		n++
	}
	for _, c := range t.absent {
		b.Columns[c].AppendNulls(n)
	}
	b.Len += n
	if n < len(records) {
		x.deferred.forget(b.Len, len(records)-n)
		x.undo(b)
	}
	return n
}

func (t *template) endsWith(rest []byte) bool {
	if len(t.end) == 1 { // which spares a call
		return len(rest) == 1 && rest[0] == t.end[0]
	}
	return string(rest) == t.end
}

// readMember reads the next member of each record. It returns the number of records before the first that does not fit.
func (x *RowReader) readMember(m *templateMember, records [][]byte, cursors []cursor, b *column.Batch) int {
	if match(&m.before, records, cursors)&classUnread == 0 && m.column < 0 {
		return len(cursors)
	}
	r := &x.json
	for k := 0; ; k++ {
		if m.column >= 0 {
			k += x.appendRun(m, records[k:], cursors[k:], b.Columns[m.column])
		}
		for m.column < 0 && k < len(cursors) && cursors[k].class != classUnread {
			k++
		}
		if k == len(cursors) {
			return k
		}
		c := &cursors[k]
		r.Src, r.Depth = records[k], 0
		switch {
		case c.class == classUnread && !m.before.precedesValue(r.Src, c.end):
			return k
		case m.column < 0:
			c.end = r.Skip(c.start)
		default:
			c.end = x.value(c.start, &x.schema.Fields[m.column], b.Columns[m.column])
		}
		if c.end < 0 {
			return k
		}
	}
}
