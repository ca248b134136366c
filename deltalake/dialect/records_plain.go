package dialect

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/jsonscan"
)

// A plainReader reads a JSON object into a struct in one pass. It leaves a text to fromJSON unless that is strict JSON,
// repeats no field and fits the type. Its methods take a position in the text, and return the one after what they have
// read, or 0 to give up.
type plainReader struct {
	general jsonReader
	zone    *spark.LocalTime // nil if timestamps have a pattern

	text []byte

	date     [len("2026-01-31")]byte // of the last timestamp
	midnight column.Scalar           // of that date; null if there is no such date
}

// jsonRows returns the function that appends n records to the empty vector out.
func jsonRows(out *column.Vector, n int, o recordOptions) recordFunc {
	repeatsName := func(t *column.Type) bool {
		for k := range t.Fields {
			if fieldNamed(t, []byte(t.Fields[k].Name)) != k {
				return true
			}
		}
		return false
	}
	if t := out.Type; t.Kind != column.KindStruct || t.IsVariant() || o.corruptField(t) >= 0 || anyPart(t, repeatsName) {
		return fromJSON
	}
	for _, child := range out.Children {
		if child.Type.Primitive() {
			child.Reserve(n)
		}
	}
	r := &plainReader{general: jsonReader{recordOptions: o}}
	if o["timestampformat"] == "" {
		r.zone = o.zone()
	}
	return func(out *column.Vector, c cell, o recordOptions) error {
		r.text, r.general.malformed = c.v.Bytes(c.i), false
		if end := r.object(out, r.skip(0)); end > 0 && r.skip(end) == len(r.text) {
			out.AppendElements()
			return nil
		}
		discard(out)
		return fromJSON(out, c, o)
	}
}

func fieldNamed(t *column.Type, name []byte) int {
	return slices.IndexFunc(t.Fields, func(f column.Field) bool { return f.Name == string(name) })
}

// at returns 0 beyond the end.
func (r *plainReader) at(i int) byte {
	if uint(i) < uint(len(r.text)) {
		return r.text[i]
	}
	return 0
}

func (r *plainReader) skip(i int) int { return jsonscan.SkipSpace(r.text, i) }

// quoted reads a string without escapes.
func (r *plainReader) quoted(i int) int {
	if r.at(i) != '"' {
		return 0
	}
	end := jsonscan.Special(r.text, i+1)
	for r.at(end) >= utf8.RuneSelf {
		end = jsonscan.Special(r.text, end+1)
	}
	if r.at(end) != '"' {
		return 0
	}
	return end + 1
}

// token passes over any value.
func (r *plainReader) token(i int) int {
	s := jsonscan.Scanner{Src: r.text}
	return max(s.Skip(i), 0)
}

// object appends a value to each child of out.
func (r *plainReader) object(out *column.Vector, i int) int {
	fields, next := out.Type.Fields, 0
	for before := byte('{'); before == '{' || r.at(i) != '}'; before = ',' {
		start := r.skip(i + 1)
		end := r.quoted(start)
		colon := r.skip(end)
		if r.at(i) != before || end == 0 || r.at(colon) != ':' {
			return 0
		}
		k := next
		if name := r.text[start+1 : end-1]; k == len(fields) || fields[k].Name != string(name) {
			k = fieldNamed(out.Type, name)
		}
		switch i = r.skip(colon + 1); {
		case k < 0:
			i = r.token(i)
		case out.Children[k].Len > out.Len:
			return 0
		default:
			i, next = r.value(out.Children[k], i), k+1
		}
		if i == 0 {
			return 0
		}
		i = r.skip(i)
	}
	for _, child := range out.Children {
		if child.Len == out.Len {
			child.AppendNull()
		}
	}
	return i + 1
}

// digits returns the end of the digits at i, which may be none, and their value unless that overflows.
func (r *plainReader) digits(i int) (end int, value int64) {
	for ; r.at(i)-'0' <= 9; i++ {
		value = 10*value + int64(r.at(i)-'0')
	}
	return i, value
}

func (r *plainReader) value(out *column.Vector, i int) int {
	t := out.Type
	switch t.Kind {
	case column.KindString:
		if end := r.quoted(i); end > 0 {
			out.AppendBytes(r.text[i+1 : end-1])
			return end
		}
	case column.KindTimestamp:
		if end := r.timestamp(out, i); end > 0 {
			return end
		}
	case column.KindLong, column.KindInteger:
		switch end, n := r.digits(i); { // object gives up at a fraction
		case end == i || end > i+18 || end > i+1 && r.at(i) == '0' || t.IsInterval():
		case t.Kind == column.KindLong:
			out.AppendLong(n)
			return end
		case n == int64(int32(n)):
			out.AppendInt(int32(n))
			return end
		}
	case column.KindStruct:
		if r.at(i) == '{' && !t.IsVariant() {
			end := r.object(out, i)
			if end > 0 {
				out.AppendElements()
			}
			return end
		}
	}
	end := r.token(i)
	if end > 0 && t.Kind == column.KindDouble {
		if x, err := strconv.ParseFloat(string(r.text[i:end]), 64); err == nil {
			out.AppendDouble(x)
			return end
		}
	}
	if end == 0 || !r.general.read(out, r.text[i:end]) || r.general.malformed {
		return 0
	}
	return end
}

// timestamp reads a string such as "2026-01-31T12:00:00.5Z", whose fraction and Z are optional.
func (r *plainReader) timestamp(out *column.Vector, i int) int {
	s, end := r.text[i:], i+len(`"2026-01-31T12:00:00`)
	if r.zone == nil || end >= len(r.text) || s[0] != '"' || s[11] != 'T' && s[11] != ' ' || s[14] != ':' || s[17] != ':' {
		return 0
	}
	if date := [len(r.date)]byte(s[1:]); date != r.date {
		r.date, r.midnight = date, column.Scalar{}
		if x, ok := spark.ReadText(string(s[1:11])+"T00:00:00", timestamp); ok && s[1]-'0' <= 9 && s[5] == '-' {
			r.midnight = x
		}
	}
	var micros int64
	for k, limit := range [...]byte{24, 60, 60} {
		tens, ones := s[12+3*k]-'0', s[13+3*k]-'0'
		if tens > 9 || ones > 9 || 10*tens+ones >= limit {
			return 0
		}
		micros = 60*micros + int64(10*tens+ones)
	}
	micros = micros*column.MicrosPerSecond + r.midnight.Int
	if r.at(end) == '.' {
		end++
		for unit := int64(column.MicrosPerSecond / 10); r.at(end)-'0' <= 9; end, unit = end+1, unit/10 {
			micros += unit * int64(r.at(end)-'0')
		}
	}
	if r.at(end) == 'Z' {
		end++
	} else if r.zone != spark.UTC {
		micros = r.zone.Instant(micros)
	}
	if r.at(end) != '"' || r.midnight.Kind == column.NullScalar {
		return 0
	}
	out.AppendLong(micros)
	return end + 1
}
