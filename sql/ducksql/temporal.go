package ducksql

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A versioning identifies the columns by which the right side of a temporal join keeps the versions of its rows.
type versioning struct {
	key  []*origin
	time *origin
}

// declare takes the key and the time of a table.
func (v *versioning) declare(r relation, t *Table) {
	originOf := func(name string) *origin {
		return r.columns[slices.IndexFunc(r.columns, func(c named) bool { return strings.EqualFold(c.name, name) })].origin
	}
	v.key, v.time = nil, originOf(t.Time)
	for _, name := range t.Key {
		v.key = append(v.key, originOf(name))
	}
}

// takes reports whether a ROW_NUMBER keeps the latest row of each key, so that each row was the first at its time. v
// may be nil.
func (v *versioning) takes(partition []value, order []sortKey) bool {
	if v == nil || len(order) != 1 || order[0].order.Direction != "DESC" || order[0].origin == nil || !isTimestamp(order[0].typ) {
		return false
	}
	v.key, v.time = nil, order[0].origin
	for _, key := range partition {
		v.key = append(v.key, key.origin)
	}
	return true
}

// temporalJoin joins each row with the version of its key that was valid at a time.
func (p *printer) temporalJoin(left relation, at value, t *syntax.TableName, x *syntax.Join, outer *scope) relation {
	if x.Kind != "INNER" && x.Kind != "LEFT" || x.On == nil || !isTimestamp(at.typ) {
		p.invalid(x.Right, "a temporal join must be an INNER or LEFT JOIN with ON, as of a timestamp")
	}
	before, v := p.versions, new(versioning)
	p.versions = v
	right := p.table(t, outer)
	p.versions = before
	find := func(r relation, match func(named) bool) (found value) {
		if i := slices.IndexFunc(r.columns, match); i >= 0 {
			found = r.columns[i].value
		}
		return found
	}
	// Of the versions of one time, the last counts.
	var version []value
	for _, o := range append(slices.Clip(v.key), v.time) {
		version = append(version, find(right, func(c named) bool { return o != nil && c.origin == o }))
		if version[len(version)-1].typ == nil {
			p.invalid(t, "%s has no versions: it needs a primary key and a watermark, or must keep the latest row of each key, and have those columns", t.Name)
		}
	}
	latest := right.all()
	if sequence := find(right, func(c named) bool { return c.name == SequenceColumn }); sequence.typ != nil {
		latest.tail += " QUALIFY row_number() OVER (PARTITION BY " + joinValues(version, ", ") + " ORDER BY " + sequence.text + " DESC) = 1"
	} else {
		tied := p.scope(right, nil).breakTies(nil)
		latest.tail += " QUALIFY row_number() OVER (PARTITION BY " + joinValues(version, ", ") + tied + ") = 1"
	}
	right = p.subselect(t, latest)

	both := p.scope(relation{columns: slices.Concat(left.columns, right.columns)}, outer)
	keys, rest := both.splitKeys(x, right, v.key)
	if deleted := find(right, func(c named) bool { return c.name == DeletedColumn }); deleted.typ != nil {
		rest = append(rest, "(NOT "+deleted.text+")")
	}
	keys = append(keys, micros(at.text)+" >= "+micros(find(right, func(c named) bool { return c.origin == v.time }).text))
	r := relation{from: left.from + " ASOF " + x.Kind + " JOIN " + right.from + clause(" ON ", keys, " AND "), columns: slices.Clip(left.columns), joined: true}
	holds := strings.Join(rest, " AND ")
	if x.Kind == "INNER" {
		r.from += " JOIN (SELECT 1) " + p.alias() + " ON " + cmp.Or(holds, "true")
	}
	for _, c := range right.columns {
		if x.Kind == "LEFT" && holds != "" {
			c.text = "CASE WHEN " + holds + " THEN " + c.text + " END"
		}
		if c.name != SequenceColumn && c.name != DeletedColumn {
			r.columns = append(r.columns, c)
		}
	}
	return r
}

// splitKeys returns an equality of ON for each column of the key, which select a version, and the other conditions,
// which that version must meet.
func (s *scope) splitKeys(x *syntax.Join, right relation, key []*origin) (keys, rest []string) {
	missing := slices.Clone(key)
	ofRight := func(n syntax.Node) *named {
		if name, ok := n.(*syntax.Column); ok {
			if c, fields := s.scope(right, nil).find(name); len(fields) == 0 {
				return c
			}
		}
		return nil
	}
	equates := func(a, b syntax.Expr) bool {
		c := ofRight(a)
		if c == nil || !slices.Contains(missing, c.origin) || contains(b, func(n syntax.Node) bool { return ofRight(n) != nil }) {
			return false
		}
		missing = slices.DeleteFunc(missing, func(o *origin) bool { return o == c.origin })
		return true
	}
	var others []conjunct
	for _, c := range s.conjuncts(x.On) {
		if e, ok := c.x.(*syntax.Binary); ok && e.Op == "=" && (equates(e.Left, e.Right) || equates(e.Right, e.Left)) {
			keys = append(keys, c.text)
		} else {
			others = append(others, c)
		}
	}
	if len(missing) > 0 {
		s.invalid(x.On, "a temporal join must equate each column of the key, and %s is missing", missing[0].name)
	}
	return keys, filter(others)
}
