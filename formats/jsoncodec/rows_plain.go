package jsoncodec

import (
	"encoding/binary"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
)

// appendMatched appends the values of members that match has passed. It reports false if one does not fit its column.
// The commonest values take less effort here than in value, because their ends are known and their bytes are checked.
func (x *RowReader) appendMatched(members []templateMember, src []byte, b *column.Batch) bool {
	for k := range members {
		m := &members[k]
		if m.column < 0 {
			continue
		}
		v, n := b.Columns[m.column], m.end-m.start
		switch kind := v.Type.Kind; {
		case m.class == classDigits && kind == column.KindLong && n <= 18:
			v.AppendLong(digitsValue(src, m.start, m.end))
			continue
		case m.class == classDigits && kind == column.KindInteger && n <= 9:
			v.AppendInt(int32(digitsValue(src, m.start, m.end)))
			continue
		case m.class == classText && kind == column.KindString:
			v.AppendBytes(x.deferred.hold(m.column, b.Len, src[m.start+1:m.end-1]))
			continue
		case m.class == classText && x.parsesUTC(v.Type):
			if micros, ok := m.minute.parse(src[m.start+1 : m.end-1]); ok {
				v.AppendLong(micros)
				continue
			}
		case kind == column.KindBoolean && (src[m.start] == 't' || src[m.start] == 'f'):
			v.AppendBool(src[m.start] == 't')
			continue
		}
		if x.value(m.start, &x.schema.Fields[m.column], v) != m.end {
			return false
		}
	}
	return true
}

// parsesUTC reports whether cell.ParseTime gives the values of a type.
func (x *RowReader) parsesUTC(t *column.Type) bool {
	return isTimestamp(t) && x.Values.Zone == nil && x.Values.Loss == cell.Truncate
}

// digitsValue returns the number src[i:end], which has 1 to 18 digits. It converts the last eight at once.
func digitsValue(src []byte, i, end int) (n int64) {
	if end < 8 {
		for _, c := range src[i:end] {
			n = n*10 + int64(c-'0')
		}
		return n
	}
	for ; i < end-8; i++ {
		n = n*10 + int64(src[i]-'0')
	}
	w := binary.LittleEndian.Uint64(src[end-8:]) & (0x0f * ones << (8 * (i - end) & 63))
	w = (w*10 + w>>8) & 0x00ff00ff00ff00ff
	w = (w*100 + w>>16) & 0x0000ffff0000ffff
	return n*1e8 + int64(uint32(w*10000+w>>32))
}

// A minuteCache remembers the minute of the last timestamp of a field, which in a stream is mostly that of the next.
type minuteCache struct {
	text   [len("2006-01-02T15:04:")]byte // zero at first, which no valid string has
	micros int64
}

// parse is cell.ParseTime in microseconds.
func (c *minuteCache) parse(text []byte) (int64, bool) {
	const n = len(c.text)
	within, isUTC := microsInMinute(text[min(n, len(text)):])
	if isUTC && [n]byte(text) == c.text {
		return c.micros + within, true
	}
	t, ok := cell.ParseTime(text)
	if ok && isUTC {
		c.text, c.micros = [n]byte(text), t.UnixMicro()-within
	}
	return t.UnixMicro(), ok
}

// microsInMinute reads seconds such as 05, 05.25 or 05.123456Z.
func microsInMinute(text []byte) (int64, bool) {
	if n := len(text); n > 0 && text[n-1] == 'Z' {
		text = text[:n-1]
	}
	if len(text) < 2 || len(text) > len("05.123456") || text[0]-'0' > 5 || text[1]-'0' > 9 {
		return 0, false
	}
	n := int64(text[0]-'0')*10 + int64(text[1]-'0')
	if len(text) <= 3 || text[2] != '.' {
		return n * column.MicrosPerSecond, len(text) == 2
	}
	for _, c := range text[3:] {
		if c-'0' > 9 {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n * int64(intPow10[len("05.123456")-len(text)]), true
}
