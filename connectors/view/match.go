package view

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

// A change is a row that comes or goes, on its way to the subtask that has the ids of its key.
type change struct {
	Key  string
	Hash int64         // of the values, if Key does not cover them all
	Row  column.Packed // empty if the row goes
}

func (c *change) gone() bool { return c.Row == "" }

// edits adds the operators that match each retraction with its row. stored may be nil.
func edits(rows stream.Stream[record.Row], stored *stream.Stream[StoredRow], name string,
	d Declaration) stream.Stream[Edit] {
	changes := stream.KeyBy(packChanges(rows, name+" keys", d), func(c change) string { return c.Key })
	guard := d.Key
	name = d.IDOperator(name)
	if d.FormerKey != nil {
		guard = d.FormerKey
	}
	if d.Key == nil {
		spec := stream.KeyedSpec[copies, change, Edit]{
			New: func() stream.KeyedProcessor[copies, change, Edit] { return new(byValues) }, Uses: []stream.Use{furtherCopies},
		}
		return stream.ProcessKeyed(name, spec, changes).Keeps("all columns")
	}
	spec := stream.KeyedSpec[keyRows, change, Edit]{New: func() stream.KeyedProcessor[keyRows, change, Edit] { return new(byKey) }}
	if d.Expires {
		spec.UntilBarrier = true
		spec.New = func() stream.KeyedProcessor[keyRows, change, Edit] { return &newestOfKey{byKey{exact: !d.Volatile}} }
	}
	keeps := "by " + strings.Join(guard, ", ")
	if stored != nil {
		keyed := stream.KeyBy(*stored, func(r StoredRow) string { return r.Key })
		return stream.ConnectKeyed(name, spec, changes, keyed).Keeps(keeps)
	}
	return stream.ProcessKeyed(name, spec, changes).Keeps(keeps)
}

// IDOperator returns the name of the operator that keeps the ids for a sink.
func (d *Declaration) IDOperator(sink string) string {
	if d.Continued != nil && d.Continued.IDs > 0 {
		return fmt.Sprint(sink, " ", d.Continued.IDs, " ids")
	}
	return sink + " ids"
}

// immediate is the rest of a stream.KeyedProcessor that holds no key back, and whose keys do not expire.
type immediate[S any] struct{}

func (immediate[S]) Full() bool                         { return false }
func (immediate[S]) Release(stream.Keys[S, Edit]) error { return nil }
func (immediate[S]) Expire(stream.Keys[S, Edit])        {}

// longestRowKey is the size of the longest row that is its own key in a multiset. Longer ones have a digest.
const (
	longestRowKey = 40
	digestBytes   = 16
)

func packChanges(rows stream.Stream[record.Row], name string, d Declaration) stream.Stream[change] {
	layout := column.NewLayout(d.Schema)
	var keys []int
	for _, name := range d.Key {
		keys = append(keys, d.Schema.Index(name))
	}
	return stream.ProcessMany(rows, name, func(out stream.Emitter[change], rows []record.Row) error {
		var keyBlocks, rowBlocks column.Packer // apart, because state keeps keys
		var key, row []byte
		for i, r := range rows {
			var c change
			row, key = layout.Append(row[:0], r.Batch.Columns, int(r.At)), key[:0]
			switch {
			case d.Key != nil:
				for _, k := range keys {
					key = r.Batch.Columns[k].AppendSortKey(key, int(r.At), column.Order{})
				}
				c.Hash = int64(xxhash.Sum64(row))
			case len(row) <= longestRowKey:
				key = append(append(key, 0), row...)
			default:
				digest := sha256.Sum256(row)
				key = append(append(key, 1), digest[:digestBytes]...)
			}
			if c.Key = keyBlocks.Keep(key); !r.Gone() {
				c.Row = column.Packed(rowBlocks.Keep(row))
			}
			out.For(i)
			out.Emit(c)
		}
		return nil
	})
}

// copies is the state of one distinct row of a multiset.
type copies struct {
	Count int64 // negative while retractions are ahead of their rows
	First RowID
}

// furtherCopies has the ids of the second and later copies, by their number.
var furtherCopies = stream.NewMap[int64, RowID]("copies")

// byValues matches the changes of a multiset.
type byValues struct {
	immediate[copies]
	segment
}

// Barrier is called by stream.ProcessKeyed.
func (m *byValues) Barrier() { m.id = 0 }

// NeedsCheckpoint implements spi.Idler.
func (*byValues) NeedsCheckpoint() bool { return false }

// Process implements stream.KeyedProcessor.
func (m *byValues) Process(keys stream.Keys[copies, Edit], _ int, changes []change) error {
	var out editor = keys
	for i := range changes {
		c, a := &changes[i], keys.Change(i)
		if c.gone() {
			switch {
			case a.Count == 1:
				m.remove(out, c.Key, placed{ID: a.First})
			case a.Count > 1:
				id, _ := furtherCopies.Get(keys.Scope(), a.Count) // the sink refuses the zero id
				furtherCopies.Delete(keys.Scope(), a.Count)
				m.remove(out, c.Key, placed{ID: id})
			}
			a.Count--
		} else {
			switch a.Count++; {
			case a.Count == 1:
				a.First = m.add(out, c).ID
			case a.Count > 1:
				furtherCopies.Put(keys.Scope(), a.Count, m.add(out, c).ID)
			}
		}
		if a.Count == 0 {
			keys.Drop()
		}
	}
	return nil
}

// keyRows is the state of one key: its rows, oldest first. It has several while a new row is ahead of the retraction of
// the old one.
type keyRows struct {
	First placed   // zero if there is no row
	More  []placed // never changed in place, because a checkpoint may be reading it
}

// A retraction that equals no row of its key has one of two causes. Its row may be yet to come, or a column is not
// deterministic. A guess assumes the second, and is taken back if the row comes before the barrier.
type guess struct {
	hash int64  // of the retraction
	hid  placed // the row that it is taken to mean; zero while the key has none
}

// The limits of guesses. Beyond them, the oldest of a key or those of all keys become final.
const (
	guessesOfKey = 1 << 10
	guessesOfAll = 1 << 17
)

// byKey matches the changes of a result that has a key.
type byKey struct {
	immediate[keyRows]
	segment
	guesses map[string][]guess // since the last barrier
	guessed int
	exact   bool // a guess hides no row, and only waits for its own
}

// Barrier is called by stream.ProcessKeyed.
func (m *byKey) Barrier() { m.id, m.guesses, m.guessed = 0, nil, 0 }

// NeedsCheckpoint implements spi.Idler.
func (*byKey) NeedsCheckpoint() bool { return false }

// Process implements stream.KeyedProcessor.
func (m *byKey) Process(keys stream.Keys[keyRows, Edit], _ int, changes []change) error {
	var out editor = keys
	for i := range changes {
		a := keys.Change(i)
		if m.apply(out, a, &changes[i]); a.First == (placed{}) && !keys.Held() {
			keys.Drop()
		}
	}
	return nil
}

func (m *byKey) apply(out editor, a *keyRows, c *change) {
	guesses := m.guesses[c.Key]
	had := len(guesses)
	if c.gone() {
		guesses = m.retract(out, a, c, guesses)
	} else if i := slices.IndexFunc(guesses, func(g guess) bool { return g.hash == c.Hash }); i < 0 {
		a.push(m.add(out, c))
	} else {
		if hid := guesses[i].hid; hid != (placed{}) {
			out.Emit(Edit{ID: hid.ID, Op: Restore})
			a.push(hid)
		}
		guesses = slices.Delete(guesses, i, i+1)
	}
	for i := 0; i < len(guesses) && a.First != (placed{}) && !m.exact; i++ {
		if g := &guesses[i]; g.hid == (placed{}) {
			g.hid = a.take(0)
			out.Emit(Edit{ID: g.hid.ID, Op: Delete})
		}
	}
	if had > 0 || len(guesses) > 0 {
		m.keep(c.Key, guesses, had)
	}
}

// retract removes the row that equals a retraction, or else adds a guess.
func (m *byKey) retract(out editor, a *keyRows, c *change, guesses []guess) []guess {
	if a.First != (placed{}) && a.First.Hash == c.Hash {
		m.remove(out, c.Key, a.take(0))
		return guesses
	}
	if i := slices.IndexFunc(a.More, func(p placed) bool { return p.Hash == c.Hash }); i >= 0 {
		m.remove(out, c.Key, a.take(i+1))
		return guesses
	}
	if i := slices.IndexFunc(guesses, func(g guess) bool { return g.hid != (placed{}) && g.hid.Hash == c.Hash }); i >= 0 {
		guesses[i].hid = placed{} // that row is gone for good, so the guess meant another
		return guesses
	}
	return append(guesses, guess{hash: c.Hash})
}

// keep stores the guesses of a key, which had so many before.
func (m *byKey) keep(key string, guesses []guess, had int) {
	if len(guesses) > guessesOfKey {
		guesses = guesses[1:]
	}
	if m.guessed += len(guesses) - had; m.guesses == nil || m.guessed > guessesOfAll {
		m.guesses, m.guessed = map[string][]guess{}, len(guesses)
	}
	if len(guesses) == 0 {
		delete(m.guesses, key)
	} else {
		m.guesses[key] = guesses
	}
}

func (a *keyRows) push(p placed) {
	if a.First == (placed{}) {
		a.First = p
	} else {
		a.More = append(slices.Clip(a.More), p)
	}
}

// take removes and returns the row at a position.
func (a *keyRows) take(i int) (p placed) {
	switch {
	case i > 0:
		p, a.More = a.More[i-1], slices.Concat(a.More[:i-1], a.More[i:])
	case len(a.More) > 0:
		p, a.First, a.More = a.First, a.More[0], a.More[1:]
	default:
		p, a.First = a.First, placed{}
	}
	return p
}
