package frames

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// Spark gives each random function a seed when it analyzes a DataFrame, so all actions see the same values. Here each
// call gets one too, from the client or from its relation:
//
//	withColumn("k", expr("uuid()"))  =>  SELECT uuid(7153..) AS k
//
// A value follows from the seed and the number of the row. So SQL takes a seed only where it can number the rows, and
// that helps only if they come in the same order each time. A relation with any other call is stored at its first
// action, like a cached one. Streams have no seeds, because Spark draws new ones for each batch.

// RandomPrefix begins the keys of the relations that are stored for that reason.
const RandomPrefix = "weir: random values of "

// A seed is that of one call.
type seed struct {
	value   syntax.Expr
	hidden  bool // the name of the column does not show it
	written bool // it has become an argument of the call
}

func (n *node) hasUnseeded() bool {
	return n.unseeded || slices.ContainsFunc(n.seeds, func(s *seed) bool { return !s.written })
}

// isDrawn reports whether a seed is one of the 63 random bits that the client sends if the script gives none.
func isDrawn(seed syntax.Expr) bool {
	n, err := strconv.ParseInt(strings.TrimSuffix(literalText(seed, syntax.Number), "L"), 10, 64)
	return err == nil && n >= 1<<42
}

func withArgument(c *syntax.Call, last syntax.Expr) *syntax.Call {
	return &syntax.Call{Name: c.Name, Args: append(slices.Clip(c.Args), last)}
}

// lacksSeed reports whether a call is one of a random function without a seed.
func (t *Translator) lacksSeed(c *syntax.Call) bool {
	return c.Over == nil && t.resolver().Scope.HasSeed(withArgument(c, null()))
}

// nextSeed returns the seed of the relation's next call. The calls are translated in the same order in each action.
func (t *Translator) nextSeed() *seed {
	sum := sha256.Sum256(fmt.Append(nil, t.node.Seed, " ", len(t.node.seeds)))
	s := &seed{value: integer(int64(binary.BigEndian.Uint64(sum[:]) >> 1)), hidden: true}
	t.node.seeds = append(t.node.seeds, s)
	return s
}

// noteSeed keeps the seed that the client has drawn for a call.
func (t *Translator) noteSeed(c *syntax.Call, s *seed) {
	t.seeds[c] = s
	if t.node != nil {
		t.node.seeds = append(t.node.seeds, s)
	}
}

// drawSeed keeps a new seed for a call, if it lacks one, and returns that call.
func (t *Translator) drawSeed(c *syntax.Call) *syntax.Call {
	if t.node != nil && t.node.Seed != "" && t.lacksSeed(c) {
		t.seeds[c] = t.nextSeed()
	}
	return c
}

// withSeeds writes the seeds of a computed column, if SQL takes them there. hidden says that one of them is hidden.
func (s *scope) withSeeds(x syntax.Expr) (_ syntax.Expr, hidden bool) {
	if len(s.seeds) == 0 || s.of == nil || s.of.streaming {
		return x, false
	}
	var found []*seed
	seeded := syntax.Replace(x, func(n syntax.Node) syntax.Node {
		c, ok := n.(*syntax.Call)
		if !ok || s.seeds[c] == nil {
			return nil
		}
		found = append(found, s.seeds[c])
		return withArgument(c, s.seeds[c].value)
	})
	if found == nil {
		return x, false
	}
	if _, err := s.probe(selecting(seeded)); err != nil {
		return x, false
	}
	for _, seed := range found {
		seed.written, hidden = true, hidden || seed.hidden
	}
	return seeded, hidden
}

// namesOf returns the names that the columns of an expression have without an alias.
func (s *scope) namesOf(x syntax.Expr) (names []string) {
	for _, f := range fieldsOf(must(s.probe(selecting(s.of.unnestWindows(x))))) {
		names = append(names, f.Name)
	}
	return names
}

// drawFirst computes the random functions with seeds as columns, because SQL takes no seed in a filter or a key.
func (s *scope) drawFirst(x syntax.Expr) syntax.Expr {
	if s.of == nil || s.of.streaming {
		return x
	}
	rules := s.resolver().Scope
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Query, *syntax.Lambda:
			return n
		case *syntax.Call:
			if s.seeds[n] != nil || rules.HasSeed(n) {
				return s.of.compute(item{x: n}).ref()
			}
		}
		return nil
	})
}

// isStored reports whether a node is a subquery whose random values are kept already.
func isStored(n syntax.Node) bool {
	t, ok := n.(*syntax.DerivedTable)
	return ok && strings.HasPrefix(t.Alias.Name.Name, RandomPrefix)
}

// isRandom reports whether SQL has a random function without a seed, or takes a percentage of a table's rows.
func (t *Translator) isRandom(root syntax.Node) (found bool) {
	syntax.Walk(root, func(n syntax.Node) bool {
		c, isCall := n.(*syntax.Call)
		sample, isSample := n.(*syntax.Sample)
		found = found || isCall && t.lacksSeed(c) || isSample && sample.Unit == "PERCENT"
		return !found && !isStored(n)
	})
	return found
}

// noteRandom is for SQL that gets no seeds.
func (t *Translator) noteRandom(root syntax.Node) {
	if t.node != nil && t.isRandom(root) {
		t.node.unseeded = true
	}
}

// noteView is for a table that a leaf reads. If it is a view, its query gets no seeds, and may reorder its rows.
func (t *Translator) noteView(table *resolve.Table) {
	q := table.View
	if table.Text != "" {
		q, _ = syntax.ParseQuery(table.Text, syntax.Spark) // The session has parsed it before.
	}
	if q != nil && t.node != nil {
		t.node.readsView = true
		t.noteRandom(q)
	}
}

// seedTable gives seeds to the random functions of a leaf, such as the query of spark.sql.
func (t *Translator) seedTable(table syntax.Table) syntax.Table {
	if t.node == nil || t.node.Seed == "" || ReadsStream(table) || !t.isRandom(table) {
		return table
	}
	seeded := syntax.Replace(table, func(n syntax.Node) syntax.Node {
		if c, ok := n.(*syntax.Call); ok && t.lacksSeed(c) {
			s := t.nextSeed()
			s.written = true
			return withArgument(c, s.value)
		}
		if isStored(n) {
			return n
		}
		return nil
	})
	if !t.node.readsView && keepsOrder(table) && !t.isRandom(seeded) {
		if _, err := resolve.Query(sqltext.SelectAll(seeded), t.resolver()); err == nil {
			return seeded
		}
	}
	t.node.unseeded = true
	return table
}

// keepsOrder reports whether a table has its rows in the order in which they are read. It accepts only projections
// and filters of one table.
func keepsOrder(table syntax.Table) bool {
	switch table := table.(type) {
	case *syntax.TableName, *syntax.TableFunc:
		return true
	case *syntax.DerivedTable:
		q := table.Query
		rows, ok := q.Body.(*syntax.Select)
		if !ok || q.With != nil || q.OrderBy != nil || len(rows.From) > 1 || shuffles(rows) {
			return false
		}
		own, joins := *rows, false // DuckDB computes a subquery by a join.
		own.From = nil
		syntax.Walk(&own, func(n syntax.Node) bool {
			_, isQuery := n.(*syntax.Query)
			joins = joins || isQuery
			return !joins
		})
		return !joins && (len(rows.From) == 0 || keepsOrder(rows.From[0]))
	}
	return false
}
