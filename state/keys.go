package state

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// groupsOf returns the key groups from one key to another, inclusive.
func groupsOf(from, to []byte) dataflow.KeyGroups {
	return dataflow.KeyGroups{From: keyGroup(from), To: max(keyGroup(to), keyGroup(from)) + 1}
}

// keyBelowPad is how many bytes keyBelow appends.
const keyBelowPad = 32

// keyBelow returns a key to be named as the last of a file that ends before k.
// keyAfter turns it into k again, for Pebble wants to know exactly where to cut a
// drop: that key or its successor would be wrong.
func keyBelow(k []byte) []byte {
	if len(k) == 0 {
		return nil
	}
	last := k[len(k)-1]
	below := bytes.Clone(k[:len(k)-1])
	if last == 0 {
		return below // nothing lies between
	}
	return append(append(below, last-1), bytes.Repeat([]byte{0xff}, keyBelowPad)...)
}

// keyAfter returns the key before which a file with this last key ends.
func keyAfter(last []byte) []byte {
	n := len(last) - keyBelowPad - 1
	if n < 0 || last[n] == 0xff || bytes.Count(last[n+1:], []byte{0xff}) < keyBelowPad {
		return append(bytes.Clone(last), 0)
	}
	k := bytes.Clone(last[:n+1])
	k[n]++
	return k
}

// keyGroup returns the group of a row key or of a bound, which may be short.
func keyGroup(k []byte) int {
	switch len(k) {
	case 0:
		return 0
	case 1:
		return int(k[0]) << 8
	}
	return int(k[0])<<8 | int(k[1])
}

// groupKey returns the smallest key of a group.
func groupKey(g int) []byte { return []byte{byte(g >> 8), byte(g)} }

// normalizeSpans sorts spans and joins those that touch.
func normalizeSpans(spans []spi.Span) []spi.Span {
	spans = slices.DeleteFunc(spans, func(s spi.Span) bool { return bytes.Compare(s.From, s.To) >= 0 })
	slices.SortFunc(spans, func(a, b spi.Span) int { return bytes.Compare(a.From, b.From) })
	out := spans[:0]
	for _, s := range spans {
		n := len(out)
		if n > 0 && bytes.Compare(s.From, out[n-1].To) <= 0 {
			if bytes.Compare(s.To, out[n-1].To) > 0 {
				out[n-1].To = s.To
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// intersectSpans returns what two spans share, or the zero Span.
func intersectSpans(a, b spi.Span) spi.Span {
	if bytes.Compare(b.From, a.From) > 0 {
		a.From = b.From
	}
	if bytes.Compare(b.To, a.To) < 0 {
		a.To = b.To
	}
	if bytes.Compare(a.From, a.To) >= 0 {
		return spi.Span{}
	}
	return a
}

// clip cuts files to the owned groups and leaves out what has none of them.
func clip(files []dataflow.FileRef, owned dataflow.KeyGroups) []dataflow.FileRef {
	var out []dataflow.FileRef
	for _, f := range files {
		f.Groups = f.Groups.Intersect(owned)
		from, to := bounds(f)
		if f.Groups.Len() > 0 && bytes.Compare(from, to) < 0 {
			out = append(out, f)
		}
	}
	return out
}

// bounds returns the part [from, to) of a file that its Groups leave.
func bounds(f dataflow.FileRef) (from, to []byte) {
	from, to = f.Smallest, keyAfter(f.Largest)
	g := groupKey(f.Groups.From)
	if bytes.Compare(g, from) > 0 {
		from = g
	}
	g = groupKey(f.Groups.To)
	if bytes.Compare(g, to) < 0 {
		to = g
	}
	return from, to
}

// clippedSize estimates how many bytes of a file are in its groups.
func clippedSize(r dataflow.FileRef) uint64 {
	whole := groupsOf(r.Smallest, r.Largest)
	return max(1, uint64(r.Length)*uint64(r.Groups.Len())/uint64(max(1, whole.Len())))
}
