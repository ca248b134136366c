package frames

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A Cacher is an Env that caches DataFrames.
type Cacher interface {
	// CacheKey returns the key of a relation that has some columns now, or "" if it is not cached.
	CacheKey(*wire.Relation, []column.Field) string
	// RandomKey returns the key, after RandomPrefix, under which a relation is stored to keep its random values.
	RandomKey(*wire.Relation) string
}

// Keyed returns SELECT * FROM (q) AS key. Whoever runs it may put stored rows in the place of q.
func Keyed(q *syntax.Query, key string) *syntax.Query {
	return sqltext.SelectAll(&syntax.DerivedTable{Query: q, Alias: syntax.Alias{Name: ident(key)}})
}

// cached applies the caches of the relation that has just been translated.
func (t *Translator) cached(r *wire.Relation, d *dataset) *dataset {
	cacher, ok := t.env.(Cacher)
	if !ok || t.bypassCache || r.Common == nil || r.Common.PlanID == nil {
		return d
	}
	if !d.streaming && t.node.hasUnseeded() {
		d = t.keyed(d, cacher.RandomKey(r))
	}
	key := cacher.CacheKey(r, d.fields())
	if key == "" {
		return d
	}
	return t.keyed(d, key)
}

// keyed makes a DataFrame a subquery with all its columns, into which no later relation is merged.
func (t *Translator) keyed(d *dataset, key string) *dataset {
	t.cacheHits++
	next := d.successor(&syntax.DerivedTable{Query: Keyed(d.query(), key)}, d.fields())
	next.sortedBy = d.sortedBy
	for _, o := range d.order {
		by, within, _ := t.referenced(o.X)
		i := slices.IndexFunc(d.columns, func(c named) bool { return c.attribute == by.attribute })
		if i < 0 { // The rows are stored in their order.
			next.order = nil
			break
		}
		key := next.columns[i].ref(within.Parts()...)
		next.order = append(next.order, &syntax.Order{X: key, Direction: o.Direction, Nulls: o.Nulls})
	}
	return next
}

// root translates a whole plan. As in Spark, it misses the cache if it needs a column that a cached DataFrame has
// dropped, as df.select("a").cache().filter("b > 0") does.
func (t *Translator) root(r *wire.Relation) *dataset {
	hits := t.cacheHits
	d, err := func() (_ *dataset, err error) {
		defer catch(&err)
		return t.within(nil, r), nil
	}()
	if err == nil || hits == t.cacheHits {
		return must(d, err)
	}
	t.bypassCache = true
	defer func() { t.bypassCache = false }()
	return t.within(nil, r)
}
