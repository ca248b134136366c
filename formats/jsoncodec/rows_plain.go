package jsoncodec

import (
	"encoding/binary"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
)

// appendRun appends the values at some cursors from the first on, and returns how many. It takes the commonest values,
// with less effort than value does, because match has found their ends and checked their bytes.
func (x *RowReader) appendRun(m *templateMember, records [][]byte, cursors []cursor, v *column.Vector) (n int) {
	switch kind := v.Type.Kind; {
	case kind == column.KindLong:
		n = appendDigits(&v.Longs, 18, records, cursors)
	case kind == column.KindInteger:
		n = appendDigits(&v.Ints, 9, records, cursors)
	case kind == column.KindString:
		n = appendTexts(v, x.deferred.of(m.column), records, cursors)
	case kind == column.KindBoolean:
		n = appendBools(v, records, cursors)
	case x.parsesUTC(v.Type):
		n = m.minute.appendTimes(v, records, cursors)
	}
	v.Len += n
	for v.Valid != nil && len(v.Valid) < v.Len {
		v.Valid = append(v.Valid, true)
	}
	return n
}

// room returns the n elements behind the end of a slice, which it grows if need be.
func room[T any](s *[]T, n int) []T {
	*s = slices.Grow(*s, n)
	return (*s)[len(*s):][:n]
}

// appendDigits converts the last eight digits of a number at once.
func appendDigits[T int32 | int64](values *[]T, mostDigits int, records [][]byte, cursors []cursor) (n int) {
	to := room(values, len(cursors))
	for records = records[:len(cursors)]; n < len(cursors); n++ {
		c, src := &cursors[n], records[n]
		i, end, high := c.start, c.end, uint64(0)
		if c.class != classDigits || end-i > mostDigits || end < 8 {
			break
		}
		for ; i < end-8; i++ {
			high = high*10 + uint64(src[i]-'0')*1e8
		}
		w := binary.LittleEndian.Uint64(src[end-8:end]) & (0x0f0f0f0f0f0f0f0f << (8 * (i - end) & 63))
		w = w * (10<<8 + 1) >> 8 & 0x00ff00ff00ff00ff
		w = w * (100<<16 + 1) >> 16 & 0x0000ffff0000ffff
		to[n] = T(high + w*(10000<<32+1)>>32)
	}
	*values = (*values)[:len(*values)+n]
	return n
}

// appendTexts appends empty strings if the column is deferred.
func appendTexts(v *column.Vector, deferred, records [][]byte, cursors []cursor) (n int) {
	ends, data := room(&v.Offsets, len(cursors)), v.Data
	for ; n < len(cursors) && cursors[n].class == classText; n++ {
		text := records[n][cursors[n].start+1 : cursors[n].end-1]
		if deferred == nil {
			data = append(data, text...)
		} else {
			deferred[v.Len+n] = text
		}
		ends[n] = int32(len(data))
	}
	v.Offsets, v.Data = v.Offsets[:len(v.Offsets)+n], data
	return n
}

func appendBools(v *column.Vector, records [][]byte, cursors []cursor) (n int) {
	for ; n < len(cursors) && cursors[n].class == classScalar; n++ {
		c, src := &cursors[n], records[n]
		if src[c.end-1] != 'e' { // no other scalar ends as true and false do
			break
		}
		v.Bools = append(v.Bools, src[c.start] == 't')
	}
	return n
}

// parsesUTC reports whether cell.ParseTime gives the values of a type.
func (x *RowReader) parsesUTC(t *column.Type) bool {
	return isTimestamp(t) && x.Values.Zone == nil && x.Values.Loss == cell.Truncate
}

// A minuteCache remembers the minute of the last timestamp of a field, which in a stream is mostly that of the next.
type minuteCache struct {
	text   [len("2006-01-02T15:04:")]byte // zero at first, which no valid string has
	micros int64
}

func (c *minuteCache) appendTimes(v *column.Vector, records [][]byte, cursors []cursor) (n int) {
	to := room(&v.Longs, len(cursors))
	var last []byte
	for ; n < len(cursors) && cursors[n].class == classText; n++ {
		text := records[n][cursors[n].start+1 : cursors[n].end-1]
		if n > 0 && string(text) == string(last) {
			to[n] = to[n-1]
			continue
		}
		micros, ok := c.parse(text)
		if !ok {
			break
		}
		to[n], last = micros, text
	}
	v.Longs = v.Longs[:len(v.Longs)+n]
	return n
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
