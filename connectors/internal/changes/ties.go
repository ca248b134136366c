package changes

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
)

// A row can get the highest value of the incremental column after a poll has read that value, as with times in whole
// seconds, or the number of a load. So a position remembers the rows that have the value, and later polls read it again.

const (
	maxTies      = 100_000 // rows whose digests a position has
	tieSumLength = 8
)

// Ties are the rows that were read with the value Place.After.
type Ties struct {
	Rows  int64  `json:"rows"`
	Keyed bool   `json:"keyed,omitempty"` // the digests are of keys, and not of whole rows
	Sums  []byte `json:"sums,omitempty"`  // a digest of each row; none if there are more than maxTies
}

// sumOf returns the digest of a row.
func (g *growth) sumOf(row [][]byte) string {
	g.text = g.text[:0]
	for i, value := range row {
		if len(g.key) > 0 && !slices.Contains(g.key, i) {
			continue
		}
		g.text = append(binary.AppendUvarint(g.text, uint64(len(value))), value...)
	}
	sum := sha256.Sum256(g.text)
	return string(sum[:tieSumLength])
}

func (g *growth) noTies() Ties { return Ties{Keyed: len(g.key) > 0} }

// isUnique reports whether the column is the table's key, so that there are no ties.
func (g *growth) isUnique() bool { return slices.Equal(g.key, []int{g.at}) }

// addTie counts a row.
func (g *growth) addTie(to *Ties, row [][]byte) {
	if g.isUnique() {
		return
	}
	if to.Rows++; to.Rows > maxTies {
		to.Sums = nil
	} else {
		to.Sums = append(to.Sums, g.sumOf(row)...)
	}
}

// stored returns a copy of some ties for a position.
func (g *growth) stored(t Ties) *Ties {
	if g.isUnique() {
		return nil
	}
	t.Sums = slices.Clone(t.Sums)
	return &t
}

// readTies hands on the new rows that have the value r.At.After. It takes those that it finds for known if the position
// has no ties yet. moves says that the poll is about to leave that value.
func (r *Reader) readTies(ctx context.Context, s Session, g *growth, moves bool) error {
	if r.At.After == nil || g.isUnique() {
		return nil
	}
	from := " FROM " + g.rel.SQL + " WHERE " + g.column + " = " + g.literal(*r.At.After)
	known, present := r.At.Ties, g.noTies()
	adopts := known == nil || known.Keyed != present.Keyed
	if !adopts {
		text, err := one(ctx, s, "SELECT count(*)"+from)
		if err != nil {
			return err
		}
		rows, err := strconv.ParseInt(text, 10, 64)
		switch {
		case err != nil:
			return err
		case known.Rows > maxTies && rows > known.Rows:
			return Stop("%s has new rows whose incremental column %s is %s, like more than %d rows that were read, and polling "+
				"cannot tell which are new: give the new rows a greater value", g.rel.Name, r.Growing, *r.At.After, maxTies)
		case known.Rows > maxTies:
			return nil
		case rows == known.Rows && !(moves && known.Keyed): // a known row may have made room for a new one by its update
			return nil
		}
		// Without a key, a row that has changed would look new, so only a greater number shows that there are new ones.
		adopts = !known.Keyed && rows < known.Rows
	}
	unseen := map[string]int{}
	if !adopts {
		for sum := range slices.Chunk(known.Sums, tieSumLength) {
			unseen[string(sum)]++
		}
	}
	at, values := Moment{Micros: r.Env.Now()}, make([]Value, len(g.rel.Columns))
	err := s.Query(ctx, "SELECT "+g.rel.list()+from, nil, func(row [][]byte) error {
		g.addTie(&present, row)
		sum := g.sumOf(row)
		if unseen[sum]--; adopts || unseen[sum] >= 0 {
			return nil
		}
		if r.Rows.Full() {
			r.torn = true
			if err := r.Hand(at.Micros, g.rel.Name, true); err != nil {
				return err
			}
		}
		for i, text := range row {
			values[i] = Value{Text: text}
		}
		return r.Rows.Add(g.rel.Table, Insert, at, values)
	})
	if err != nil {
		return err
	}
	r.At.Ties, r.torn = g.stored(present), false
	return r.Hand(at.Micros, g.rel.Name, false)
}
