package netchange

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Change adds or retracts the row of a key. Combined changes have Before of the first, and all else of the last.
type Change struct {
	Key    string
	Before string
	Row    string
	Place  string // of its record in the source, if that is known
	Time   int64
	Gone   bool

	count int64 // additions less retractions
	seq   int64 // the order of arrival
}

// changeBytes is about the memory of a buffered change without its strings.
const changeBytes = 144

func (c *Change) bytes() int64 {
	return int64(changeBytes + len(c.Key) + len(c.Before) + len(c.Row) + len(c.Place))
}

func (c *Change) combine(next *Change) {
	c.Row, c.Place, c.Time, c.Gone, c.seq = next.Row, next.Place, next.Time, next.Gone, next.seq
	c.count += next.count
}

func bySeq(a, b *Change) int { return cmp.Compare(a.seq, b.seq) }
func byKey(a, b *Change) int { return cmp.Or(strings.Compare(a.Key, b.Key), bySeq(a, b)) }

// Options configure a Buffer.
type Options struct {
	// Multiset says that a key stands for equal rows. Their additions and retractions cancel, and Drain returns a change
	// for each one that is left. Otherwise it returns one change for each key.
	Multiset bool
	Dir      string // for temporary files; that of the system
	Limit    int64  // bytes of memory; 32 MiB
}

// A Buffer collects changes until it is drained. After an error it can only be closed.
type Buffer struct {
	opts  Options
	seq   int64
	keys  map[string]*Change // that have changed since the last run was written
	bytes int64              // of keys
	runs  *sorter            // by key; nil if all changes are in keys

	// While a drain is under way, changes move from combining to ordered, and then out.
	combining, ordered *sorter
}

// New returns an empty Buffer.
func New(o Options) *Buffer {
	o.Limit = cmp.Or(o.Limit, 32<<20)
	return &Buffer{opts: o, keys: map[string]*Change{}}
}

// Add adds a copy of a change. During a drain, it is kept for the next one.
func (b *Buffer) Add(c Change) error {
	b.seq++
	c.Row, c.seq, c.count = strings.Clone(c.Row), b.seq, 1
	if c.Gone {
		c.count = -1
	}
	net := b.keys[c.Key]
	if net == nil {
		net = &Change{Key: strings.Clone(c.Key), Before: strings.Clone(c.Before)}
		b.keys[net.Key] = net
	} else {
		b.bytes -= net.bytes()
	}
	net.combine(&c)
	if b.cancelled(net) {
		delete(b.keys, net.Key)
		return nil
	}
	b.bytes += net.bytes()
	if b.bytes < b.opts.Limit {
		return nil
	}
	return onDisk(b.spill())
}

func (b *Buffer) cancelled(c *Change) bool { return b.opts.Multiset && c.count == 0 }

func (b *Buffer) spill() error {
	if b.runs == nil {
		b.runs = &sorter{Options: b.opts, compare: byKey}
	}
	b.moveTo(b.runs)
	return b.runs.spill()
}

func (b *Buffer) moveTo(s *sorter) {
	s.changes, s.bytes = slices.Collect(maps.Values(b.keys)), b.bytes
	b.keys, b.bytes = map[string]*Change{}, 0
}

// Holding reports whether Drain has anything to do.
func (b *Buffer) Holding() bool { return len(b.keys) > 0 || b.runs != nil || b.ordered != nil }

// Bytes returns the memory in use.
func (b *Buffer) Bytes() int64 { return b.bytes + b.combining.memory() + b.ordered.memory() }

// stepBytes bounds the changes that one call of Drain handles.
const stepBytes = 1 << 20

// Drain removes and returns up to n net changes, in the order in which their keys last changed. A call does a bounded
// amount of work, so it may return none before it is done.
func (b *Buffer) Drain(n int) (changes []Change, done bool, err error) {
	if b.ordered == nil {
		err = b.beginDrain()
	}
	if err == nil && b.combining != nil {
		err = b.combineRuns()
	}
	if err != nil || b.combining != nil {
		return nil, false, onDisk(err)
	}
	for bytes := int64(0); err == nil && len(changes) < n && bytes < stepBytes && b.ordered.first() != nil; {
		c := b.ordered.first()
		if b.opts.Multiset {
			c.Gone = c.count < 0
			c.count -= int64(cmp.Compare(c.count, 0))
		}
		changes, bytes = append(changes, *c), bytes+c.bytes()
		if !b.opts.Multiset || c.count == 0 {
			err = b.ordered.next()
		}
	}
	if b.ordered.first() == nil {
		b.ordered.close()
		b.ordered = nil
	}
	return changes, b.ordered == nil, onDisk(err)
}

func (b *Buffer) beginDrain() error {
	b.ordered = &sorter{Options: b.opts, compare: bySeq}
	if b.runs == nil {
		b.moveTo(b.ordered)
		return b.ordered.merge()
	}
	if err := b.spill(); err != nil {
		return err
	}
	b.combining, b.runs = b.runs, nil
	return b.combining.merge()
}

// combineRuns moves the net changes of some keys from combining to ordered.
func (b *Buffer) combineRuns() (err error) {
	from := b.combining
	for bytes := int64(0); err == nil && bytes < stepBytes; {
		net := from.first()
		if net == nil {
			from.close()
			b.combining = nil
			return b.ordered.merge()
		}
		for err = from.next(); err == nil && from.first() != nil && from.first().Key == net.Key; err = from.next() {
			net.combine(from.first())
		}
		bytes += net.bytes()
		if err == nil && !b.cancelled(net) {
			err = b.ordered.add(net)
		}
	}
	return err
}

// Close frees the files of a Buffer that is no longer used.
func (b *Buffer) Close() {
	b.runs.close()
	b.combining.close()
	b.ordered.close()
}

func onDisk(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the changes since the last checkpoint cannot be buffered on the local disk: %w: "+
		"make room there, or shorten the checkpoint interval", err)
}
