package stream

// addedRows keeps the rows that an Aggregate has added, by their unique key, so that a retraction takes
// away what was added even if a Map now returns something else for it. In is a Change.
//
// The key is only probable, because it was derived through the Map. A retraction is therefore replaced
// only if every row of the group is kept, and no other has shared its key.
type addedRows[In any] struct {
	rows  *MapState[string, addedRow[In]]
	count *ValueState[int64] // of the rows that are kept; those that an older version added are not
	key   rowKey[In]
	input func() changelog
}

type addedRow[In any] struct {
	N      int64
	Shared bool // several rows have had the key at once
	Change In
}

// newAddedRows returns nil unless the input has a known key and a function that may have changed its rows.
func newAddedRows[In any](in input) *addedRows[In] {
	c := traceChanges(in, false)
	key := rowKeyOf[In](c)
	if key == nil || !c.mapped {
		return nil
	}
	return &addedRows[In]{rows: NewMap[string, addedRow[In]]("added rows"), count: NewValue[int64]("added count"), key: key, input: changelogOf(in)}
}

// match returns the change to apply to a group of so many rows.
func (a *addedRows[In]) match(ctx Scope, change In, rows int64) In {
	kept, _ := a.count.Get(ctx)
	if !a.input().ordered {
		if kept > 0 { // by a version of the job whose input was ordered
			a.rows.Clear(ctx)
			a.count.Clear(ctx)
		}
		return change
	}
	c, key := any(change).(changing), string(a.key(nil, change))
	was, found := a.rows.Get(ctx, key)
	switch {
	case !c.Gone():
		a.rows.Put(ctx, key, addedRow[In]{was.N + 1, found, change})
	case !found:
		if kept >= rows && rows > 0 { // the Aggregate counts those of an empty group
			ctx.core().Count(unmatched, 1)
		}
		return change
	case was.N > 1:
		a.rows.Put(ctx, key, addedRow[In]{was.N - 1, true, was.Change})
	default:
		a.rows.Delete(ctx, key)
	}
	a.count.Set(ctx, kept+c.Sign())
	if !c.Gone() || was.Shared || kept < rows {
		return change
	}
	added := c.withRowOf(was.Change).(In)
	if !same(&added, &change) {
		ctx.core().Count(matchedByKey, 1)
	}
	return added
}
