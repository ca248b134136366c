package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/model"
)

// sealAfter returns the version at which an erasure has cut the history of a table, if that is after a recorded one.
func (checker *Checker) sealAfter(ctx context.Context, at TableVersion) (int64, bool) {
	newest, err := checker.readVersion(ctx, TableVersion{at.Name, -1, at.id})
	if err != nil {
		return 0, false
	}
	return newest.snapshot.Sealed(), newest.snapshot.Sealed() > at.Version
}

// sealInPlaceOf returns the seal that stands for a recorded version of an input. A running job had read it before the
// cut, and records that late if none of its rows have changed.
func (v *verifier) sealInPlaceOf(ctx context.Context, at TableVersion) (int64, bool) {
	seal, ok := v.checker.sealAfter(ctx, at)
	if !ok || v.Version != v.stored.newest {
		return 0, false
	}
	v.behavior.Doubt = cmp.Or(v.behavior.Doubt, "an erasure has deleted the version of "+at.Name+" that it records")
	return seal, true
}

// findErasures notes the erasures whose rows the view still counts, because its aggregates name nobody.
func (c *judge) findErasures(ctx context.Context) error {
	if c.stored.snapshot.Sealed() == 0 {
		return nil
	}
	ledger, err := c.checker.loader.Erasures(ctx)
	if err != nil {
		return err
	}
	counts := func(s model.ErasureStep) bool { return s.Build != "" && s.Build == c.stored.record.Build }
	for _, r := range ledger.Records {
		if slices.ContainsFunc(r.Steps, counts) {
			c.erasures = append(c.erasures, r.ID)
		}
	}
	return nil
}

// erasedVariants returns copies of some variants with the erased records of topics and files, if those may count.
func (c *judge) erasedVariants(variants []variant) []variant {
	for _, in := range c.inputs {
		if in.WithErased == "" || c.erasures == nil {
			continue
		}
		variants = slices.Clone(variants)
		for i := range variants {
			variants[i].withErased = true
		}
		c.Allowed, c.uncertain = append(c.Allowed, "aggregates that count erased records"), "late or erased"
		return variants
	}
	return nil
}

// allowErasedRows accepts as many differences as the rows that were erased from an input table can explain. Those rows
// are gone, so their groups are not known.
func (c *judge) allowErasedRows(ctx context.Context) error {
	if c.Differences == 0 || c.erasures == nil {
		return nil
	}
	var rows int64
	for _, at := range c.followed {
		input, err := c.checker.readVersion(ctx, at)
		if err != nil {
			return err
		}
		for _, id := range c.erasures {
			rows += input.snapshot.ErasedRows(id)
		}
	}
	b, groups := &c.behavior, rows
	if b.Step > 0 {
		groups *= int64((b.Span + b.Step - 1) / b.Step)
	}
	switch {
	case rows == 0:
	case len(b.Scans) > 1 || b.Timed && b.Step == 0 || c.query.Ranking.Exists:
		b.Doubt = cmp.Or(b.Doubt, "it counts erased rows, which may have changed any number of its groups")
	case c.Differences <= 2*groups: // a group is both missing and unexpected
		c.Allowed = append(c.Allowed, fmt.Sprintf("%d differing rows, as it counts %d erased rows", c.Differences, rows))
		c.Differences, c.lenient = 0, true
	}
	return nil
}
