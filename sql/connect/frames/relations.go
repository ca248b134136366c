package frames

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// within translates a relation that may read the columns of a scope, which may be nil.
func (t *Translator) within(outer *scope, r *wire.Relation) *dataset {
	defer func(before *scope) { t.outer = before }(t.outer)
	t.outer = outer
	return t.relation(r)
}

func (t *Translator) relation(r *wire.Relation) *dataset {
	require(r != nil, "a relation")
	d := t.asDefined(r)
	if r.Common == nil || r.Common.PlanID == nil {
		return d
	}
	if id := *r.Common.PlanID; !slices.Contains(t.plans[id], d.instance) { // WithRelations may have the id of its root
		d.instance = &instance{d.columns}
		t.plans[id] = append(t.plans[id], d.instance)
	}
	return d
}

func (t *Translator) translate(r *wire.Relation) *dataset {
	switch with := r.WithRelations; {
	case r.SQL != nil, with != nil && with.Root != nil && with.Root.SQL != nil:
		return t.sql(r)
	case with != nil:
		t.remember(with.References)
		return t.relation(with.Root)
	case r.Range != nil:
		return t.numbers(r.Range)
	case r.UnresolvedTableValuedFunction != nil:
		return t.tableFunction(r.UnresolvedTableValuedFunction)
	case r.Join != nil:
		return t.join(r.Join)
	case r.SetOp != nil:
		return t.setOperation(r.SetOp)
	case r.NearestByJoin != nil:
		return t.nearestByJoin(r.NearestByJoin)
	case r.LateralJoin != nil:
		return t.lateralJoin(r.LateralJoin)
	}
	if d := t.transform(r); d != nil {
		return d
	}
	return t.source(must(t.env.Source(r)))
}

// transform translates a relation that changes its one input, and returns nil for any other.
func (t *Translator) transform(r *wire.Relation) (d *dataset) {
	from := func(input *wire.Relation) *dataset {
		d = t.relation(input)
		return d
	}
	switch {
	case r.Project != nil:
		from(r.Project.Input)
		d.project(d.scope().outputs(r.Project.Expressions, nil))
	case r.Filter != nil:
		from(r.Filter.Input)
		d.where(d.scope().drawFirst(d.afterGroups(r.Filter.Condition)))
	case r.WithColumns != nil:
		from(r.WithColumns.Input).withColumns(r.WithColumns)
	case r.WithColumnsRenamed != nil:
		from(r.WithColumnsRenamed.Input).rename(r.WithColumnsRenamed)
	case r.ToDF != nil:
		from(r.ToDF.Input).toDF(r.ToDF.ColumnNames)
	case r.Drop != nil:
		from(r.Drop.Input).drop(r.Drop)
	case r.SubqueryAlias != nil:
		from(r.SubqueryAlias.Input).alias(append(slices.Clip(r.SubqueryAlias.Qualifier), r.SubqueryAlias.Alias))
	case r.Aggregate != nil:
		from(r.Aggregate.Input).aggregate(r.Aggregate)
	case r.GroupMap != nil:
		from(r.GroupMap.Input).applyPython(r.GroupMap.Func, r.GroupMap.GroupingExpressions)
	case r.MapPartitions != nil:
		from(r.MapPartitions.Input).applyPython(r.MapPartitions.Func, nil)
	case r.Deduplicate != nil:
		from(r.Deduplicate.Input).deduplicate(r.Deduplicate)
	case r.WithWatermark != nil:
		from(r.WithWatermark.Input).withWatermark(r.WithWatermark)
	case r.Sort != nil: // There is one partition, so sortWithinPartitions sorts all rows.
		from(r.Sort.Input).sort(r.Sort.Order)
	case r.Limit != nil:
		from(r.Limit.Input).wrapSorted().Limit = rowCount(r.Limit.Limit)
	case r.Offset != nil:
		from(r.Offset.Input).wrapSorted().Offset = rowCount(r.Offset.Offset)
	case r.Tail != nil:
		from(r.Tail.Input).tail(r.Tail.Limit)
	case r.ToSchema != nil:
		from(r.ToSchema.Input).toSchema(must(Type(r.ToSchema.Schema)))
	case r.Unpivot != nil:
		from(r.Unpivot.Input).unpivot(r.Unpivot)
	case r.Transpose != nil:
		from(r.Transpose.Input).transpose(r.Transpose)
	case r.Sample != nil:
		from(r.Sample.Input).sample(r.Sample)
	case r.SampleBy != nil:
		from(r.SampleBy.Input).sampleBy(r.SampleBy)
	case r.FillNA != nil:
		from(r.FillNA.Input).fillNA(r.FillNA)
	case r.DropNA != nil:
		from(r.DropNA.Input).dropNA(r.DropNA)
	case r.Replace != nil:
		from(r.Replace.Input).replace(r.Replace)
	case r.Crosstab != nil:
		from(r.Crosstab.Input).crosstab(r.Crosstab)
	case r.FreqItems != nil:
		from(r.FreqItems.Input).freqItems(r.FreqItems)
	case r.ApproxQuantile != nil:
		from(r.ApproxQuantile.Input).approxQuantile(r.ApproxQuantile)
	case r.Summary != nil:
		from(r.Summary.Input).summary(nil, r.Summary.Statistics)
	case r.Describe != nil:
		from(r.Describe.Input).summary(r.Describe.Cols, []string{"count", "mean", "stddev", "min", "max"})
	case r.Cov != nil:
		from(r.Cov.Input).ofPair("covar_samp", r.Cov.Col1, r.Cov.Col2, 0)
	case r.Corr != nil:
		require(cmp.Or(r.Corr.Method, "pearson") == "pearson", "a known method of corr")
		from(r.Corr.Input).ofPair("corr", r.Corr.Col1, r.Corr.Col2, math.NaN())
	case r.Hint != nil: // Hints and partitions change no row.
		from(r.Hint.Input)
	case r.Repartition != nil:
		from(r.Repartition.Input)
	case r.RepartitionByExpression != nil:
		s := from(r.RepartitionByExpression.Input).wideScope()
		for _, x := range r.RepartitionByExpression.PartitionExprs {
			if x.SortOrder != nil {
				x = x.SortOrder.Child
			}
			s.expr(x)
		}
		t.node.seeds = nil // no value of theirs is used
	}
	return d
}

func rowCount(n int32) syntax.Expr {
	if n < 0 {
		mistake("INVALID_LIMIT_LIKE_EXPRESSION.IS_NEGATIVE", "a number of rows cannot be %d", n)
	}
	return integer(n)
}

// sort only notes the order. It is written where it matters: at a limit, in some functions, and at the top.
func (d *dataset) sort(keys []*wire.SortOrder) {
	var order []*syntax.Order
	for _, key := range keys {
		x := d.afterGroups(key.Child)
		if l := key.Child.Literal; l != nil && l.Integer != nil {
			if *l.Integer < 1 || int(*l.Integer) > len(d.columns) {
				mistake("ORDER_BY_POS_OUT_OF_RANGE", "there is no column at position %d to sort by", *l.Integer)
			}
			x = d.columns[*l.Integer-1].ref()
		}
		c, fields, isColumn := d.referenced(x)
		if !isColumn || len(fields) > 0 {
			c = d.compute(as(x, "key"))
		}
		if !c.Type.Ordered() {
			mistake("DATATYPE_MISMATCH.INVALID_ORDERING_TYPE", "values of type %s cannot be sorted: cast them", c.Type)
		}
		order = append(order, ordered(c.ref(), key))
	}
	d.order, d.sortedBy = order, nil
}

func (d *dataset) sortBy(c named) { d.order, d.sortedBy = []*syntax.Order{{X: c.ref()}}, nil }

func (d *dataset) tail(n int32) {
	row := d.rowNumber(nil)
	total := d.compute(as(over(call("count", &syntax.Star{}), nil, nil), "rows"))
	d.where(infix(infix(total.ref(), "-", row.ref()), "<", rowCount(n)))
	d.sortBy(row)
}
