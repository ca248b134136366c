package ducksql

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A versioning identifies the columns by which the right side of a temporal join keeps the versions of its rows.
type versioning struct {
	key  []*origin
	time *origin
}

// The ids of SequenceColumn and DeletedColumn, which the tree does not have. Queries pass them on where they can.
const sequenceID, deletedID resolve.ColumnID = -1, -2

var versionColumns = []resolve.ColumnID{sequenceID, deletedID}

// declare takes the key and the time of a table.
func (v *versioning) declare(columns *inputs, t *Table) {
	originOf := func(name string) *origin { return columns.values[columns.schema.Index(name)].origin }
	v.key, v.time = nil, originOf(t.Time)
	for _, name := range t.Key {
		v.key = append(v.key, originOf(name))
	}
}

// takes reports whether a ROW_NUMBER keeps the latest row of each key, so that each row was the first at its time. v
// may be nil.
func (v *versioning) takes(partition []value, order []sortKey) bool {
	if v == nil || len(order) != 1 || !order[0].Descending || order[0].origin == nil || !isTimestamp(order[0].typ) {
		return false
	}
	v.key, v.time = nil, order[0].origin
	for _, key := range partition {
		v.key = append(v.key, key.origin)
	}
	return true
}

// temporalJoin joins each row with the version of its key that was valid at a time.
func (s *scope) temporalJoin(left relation, at value, x *resolve.Join) relation {
	if x.Kind > plan.LeftJoin || x.On == nil || !isTimestamp(at.typ) {
		s.invalid(x.Syntax.Right, "a temporal join must be an INNER or LEFT JOIN with ON, as of a timestamp")
	}
	right, v := s.versionsOf(x)
	keys, rest := s.splitKeys(x, right, v.key)
	if slices.Contains(right.columns, deletedID) {
		rest = append(rest, "(NOT "+s.values[deletedID].text+")")
	}
	keys = append(keys, micros(at.text)+" >= "+micros(s.withOrigin(x, right, v.time).text))
	r := relation{columns: left.columns, joined: true}
	r.from = left.from + " ASOF" + joinWords[x.Kind] + right.from + clause(" ON ", keys, " AND ")
	holds := strings.Join(rest, " AND ")
	if x.Kind == plan.InnerJoin {
		r.from += " JOIN (SELECT 1) " + s.alias() + " ON " + cmp.Or(holds, "true")
	}
	for _, id := range right.columns {
		c := s.values[id]
		if x.Kind == plan.LeftJoin && holds != "" {
			c.text = "CASE WHEN " + holds + " THEN " + c.text + " END"
		}
		if !slices.Contains(versionColumns, id) {
			s.add(&r, id, c)
		}
	}
	return r
}

// versionsOf prints all versions of the right side of a temporal join. Of those of one time, the last counts.
func (s *scope) versionsOf(x *resolve.Join) (relation, *versioning) {
	before, v := s.versions, new(versioning)
	s.versions = v
	right := s.relation(x.Right)
	s.versions = before
	var version []value
	for _, o := range append(slices.Clip(v.key), v.time) {
		version = append(version, s.withOrigin(x, right, o))
	}
	window := windowText(version, nil)
	if slices.Contains(right.columns, sequenceID) {
		window += " ORDER BY " + s.values[sequenceID].text + " DESC"
	} else {
		window += s.breakTies(s.valuesOf(right.columns), nil)
	}
	return s.wrap(x.Syntax, right, " QUALIFY row_number() OVER ("+window+") = 1"), v
}

// withOrigin returns the column of the right side that holds a part of its key, or its time.
func (s *scope) withOrigin(x *resolve.Join, right relation, o *origin) value {
	columns := s.valuesOf(right.columns)
	i := slices.IndexFunc(columns, func(c value) bool { return o != nil && c.origin == o })
	if i < 0 {
		s.invalid(x.Syntax.Right, "this table has no versions: it needs a primary key and a watermark, "+
			"or must keep the latest row of each key, and have those columns")
	}
	return columns[i]
}

// splitKeys returns an equality of ON for each column of the key, which select a version, and the other conditions,
// which that version must meet.
func (s *scope) splitKeys(x *resolve.Join, right relation, key []*origin) (keys, rest []string) {
	missing := slices.Clone(key)
	ofRight := func(c *resolve.Column) bool { return c != nil && slices.Contains(right.columns, c.ID) }
	equates := func(a, b *resolve.Expr) bool {
		before := len(missing)
		if ofRight(a.Column) && !slices.ContainsFunc(b.Reads, ofRight) {
			missing = slices.DeleteFunc(missing, func(o *origin) bool { return o == s.values[a.Column.ID].origin })
		}
		return len(missing) < before
	}
	var others []conjunct
	for _, c := range s.conjuncts(x.On) {
		if c.Left != nil && (equates(c.Left, c.Right) || equates(c.Right, c.Left)) {
			keys = append(keys, c.text)
		} else {
			others = append(others, c)
		}
	}
	if len(missing) > 0 {
		s.invalid(x.Condition.Syntax, "a temporal join must equate each column of the key, and %s is missing",
			cmp.Or(missing[0].name, "one"))
	}
	return keys, filter(others)
}
