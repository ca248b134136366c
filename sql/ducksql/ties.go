package ducksql

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// Ties says how rows are numbered that ORDER BY does not tell apart. If a query has the same result with TiesFirst and
// TiesLast, no tie matters.
type Ties uint8

// The ways to treat ties. Functions such as LAG see tied rows in one order with TiesFirst, and in the reverse with
// TiesLast.
const (
	AnyOrder  Ties = iota
	TiesFirst      // each gets the lowest number that it can have, so a top-n has all rows that it may have
	TiesLast       // each gets the highest, so a top-n has only the rows that it must have
)

// A Ranking says how the result of a query depends on the order of tied rows.
type Ranking struct {
	Exists bool // the query has ROW_NUMBER, LIMIT or another function that sees the order of rows

	// The following are set only if the result is one top-n with nothing but projections above it. All possible results
	// then agree in the columns that are not Tied.
	TopN    bool
	Tied    []bool // by column
	Numbers []bool // by column: it is computed from the row number
}

func (p *printer) ranking(s selection) Ranking {
	r := Ranking{Exists: p.rankings > 0, TopN: s.ranked && p.rankings == 1}
	for _, c := range s.columns {
		r.Tied, r.Numbers = append(r.Tied, c.has(readsTied)), append(r.Numbers, c.has(readsRank))
		r.TopN = r.TopN && !(c.has(readsTied) && c.has(readsRank))
	}
	return r
}

// rank returns the number of a row in its partition.
func (b *block) rank(partition []value, order []sortKey) value {
	fixed := texts(partition)
	order = slices.Clone(order)
	for i := range order {
		fixed, order[i].position = append(fixed, order[i].text), 0
	}
	if !b.ranking || !slices.Equal(fixed, b.fixed) {
		b.rankings++
	}
	b.ranking, b.fixed = true, fixed
	function := [...]string{AnyOrder: "row_number()", TiesFirst: "rank()", TiesLast: "count(*)"}[b.Replay.Ties]
	return value{text: function + " OVER (" + windowText(partition, order) + ")", typ: long, traits: readsRank}
}

// identifying returns the values that tell the rows of a block apart.
func (b *block) identifying() []value {
	if b.Group != nil {
		return b.valuesOf(idsOf(b.Group.Keys))
	}
	return b.valuesOf(b.rows.columns)
}

// breakTies notes something else that sees the order of rows. It returns what follows its sort keys.
func (s *scope) breakTies(all []value, order []sortKey) string {
	s.rankings += 2 // so that the query is no simple top-n
	if s.Replay.Ties == AnyOrder || all == nil {
		return ""
	}
	separator := ", "
	if len(order) == 0 {
		separator = " ORDER BY "
	}
	return separator + "hash(" + joinValues(all, ", ") + ")" + [...]string{TiesFirst: " ASC", TiesLast: " DESC"}[s.Replay.Ties]
}

// markTies notes whether a block gives the rows of a top-n, and which of its columns depend on ties. A simple block
// has no join, groups or DISTINCT.
func (b *block) markTies(out *selection, simple bool, where, qualify []conjunct) {
	if !b.ranking {
		out.ranked = b.rows.ranked && simple && b.overs == 0 && !slices.ContainsFunc(where, spoilsTopN)
		return
	}
	for i, c := range out.columns {
		isNumber := c.has(readsRank) && isRowNumber(b.Items[i].Def.(*resolve.Expr).Syntax)
		out.columns[i].traits |= when(!isNumber && c.constant == nil && !slices.Contains(b.fixed, c.text), readsTied)
	}
	out.ranked = !slices.ContainsFunc(qualify, func(c conjunct) bool { return !c.has(readsRank) || spoilsTopN(c) })
}

func isRowNumber(x syntax.Expr) bool {
	call, ok := x.(*syntax.Call)
	return ok && strings.EqualFold(call.Name.String(), "row_number")
}

// spoilsTopN reports whether a condition may keep some of several tied rows for another reason than a low number.
func spoilsTopN(c conjunct) bool {
	if c.has(readsTied|hasSubquery) || !c.has(readsRank) {
		return c.has(readsTied | hasSubquery)
	}
	var number, limit syntax.Expr
	isOne := func(x syntax.Expr) bool { one, ok := x.(*syntax.Literal); return ok && one.Value == "1" }
	switch x := c.Syntax.(type) {
	case *syntax.Between:
		if !x.Not && isOne(x.Low) {
			number, limit = x.X, x.High
		}
	case *syntax.Binary:
		if x.Op == "<" || x.Op == "<=" || x.Op == "=" && isOne(x.Right) {
			number, limit = x.Left, x.Right
		}
	}
	_, isColumn := number.(*syntax.Column)
	_, isLiteral := limit.(*syntax.Literal)
	return !isLiteral || !isColumn && !isRowNumber(number)
}
