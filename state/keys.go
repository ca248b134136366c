package state

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file computes with row keys, key ranges and the bounds of files. A row key starts with its key group as two
// big-endian bytes, so a range of key groups is a range of keys. A file is assigned to a subtask by narrowing its
// bounds.
//
// A dataflow.FileRef stores an inclusive last key, but a file that ends with a range tombstone has an exclusive end.
// keyBelow encodes such an end as a last key, and keyAfter decodes it:
//
//	exclusive end  FileRef.Largest
//	01 05 00       01 05
//	01 05          01 04 ff ff ... ff  (keyBelowPad times ff)
//
// Invariant: keyAfter(keyBelow(k)) is k, unless k is empty or ends with keyBelowPad bytes ff and a 00. The end must be
// exact. An earlier one would let deleted rows reappear, and a later one would hide or expose the row at k. The
// encoding is stored in checkpoints, so it must not change.

// groupsOf returns the key groups that the keys in [from, to] belong to.
func groupsOf(from, to []byte) dataflow.KeyGroups {
	return dataflow.KeyGroups{From: keyGroup(from), To: max(keyGroup(to), keyGroup(from)) + 1}
}

// keyBelowPad is the number of 0xff bytes that mark an encoded exclusive end.
const keyBelowPad = 32

// keyBelow returns the inclusive last key that stands for the exclusive end k.
func keyBelow(k []byte) []byte {
	if len(k) == 0 {
		return nil
	}
	last := k[len(k)-1]
	below := bytes.Clone(k[:len(k)-1])
	if last == 0 {
		return below // no key lies between this one and k
	}
	return append(append(below, last-1), bytes.Repeat([]byte{0xff}, keyBelowPad)...)
}

// keyAfter returns the exclusive end for an inclusive last key. It inverts keyBelow, and otherwise returns the key's
// immediate successor.
func keyAfter(last []byte) []byte {
	n := len(last) - keyBelowPad - 1
	if n < 0 || last[n] == 0xff || bytes.Count(last[n+1:], []byte{0xff}) < keyBelowPad {
		return append(bytes.Clone(last), 0)
	}
	k := bytes.Clone(last[:n+1])
	k[n]++
	return k
}

// keyGroup returns the key group of a row key or of a bound, which may be shorter than two bytes.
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

// normalizeSpans sorts spans, removes empty ones, and joins those that overlap or touch. It reuses the slice.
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

// intersectSpans returns the intersection of two spans, or the zero Span if it is empty.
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

// clip limits the Groups of files to the owned key groups, and omits the files that have no keys left.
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

// bounds returns the keys [from, to) of a file that lie within its Groups.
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

// clippedSize estimates how many bytes of a file belong to its Groups, assuming that key groups are equally large.
func clippedSize(r dataflow.FileRef) uint64 {
	whole := groupsOf(r.Smallest, r.Largest)
	return max(1, uint64(r.Length)*uint64(r.Groups.Len())/uint64(max(1, whole.Len())))
}
