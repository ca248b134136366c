package erase

import (
	"context"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
)

// TypeOf returns the type of an identity column, or why there can be none at that path. The schema may be nil.
func TypeOf(schema *column.Schema, dataset, path string) (*column.Type, error) {
	var fields []column.Field
	if schema != nil {
		fields = schema.Fields
	}
	f, found := erasure.FieldAt(fields, path)
	if !found {
		return nil, fmt.Errorf("%s has no column %s: correct identities in weir.yaml", dataset, path)
	}
	t := f.Type
	if !erasure.CanIdentify(t) {
		return nil, fmt.Errorf("%s.%s has the type %s: declare a string or an integer as the identity", dataset, path, t)
	}
	return t, nil
}

// CheckValues is that of the package erasure, but lists the declared identities after an unknown one.
func CheckValues(declared []api.IdentityColumn, values map[string][]string) error {
	known := map[string]bool{}
	for _, c := range declared {
		known[c.Identity] = true
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if len(known) > 0 && !known[name] {
			return fmt.Errorf("no column has the identity %q: use %s, or declare it under identities in weir.yaml",
				name, strings.Join(slices.Sorted(maps.Keys(known)), " or "))
		}
	}
	return erasure.CheckValues(declared, values)
}

// Check refuses identity columns that a table lacks, and values that its integer columns would miss.
func (t Tables) Check(ctx context.Context, plan *api.Erasure, values map[string][]string) error {
	for _, s := range plan.Steps {
		if s.Action != model.EraseRows {
			continue
		}
		schema, _, err := t.Schema(ctx, s.Dataset)
		if err != nil {
			return err
		}
		if schema == nil {
			continue
		}
		for _, c := range columnsIn(schema, plan.Columns, s.Dataset) {
			kind, err := TypeOf(schema, c.Dataset, c.Column)
			if err != nil {
				return err
			}
			// With type, no spelling of an integer is missed. Rescued fields have the values that do not fit.
			if c.Ignore.Type || rescuedColumns(schema, c) != nil {
				continue
			}
			for i, value := range values[c.Identity] {
				if c.Ignore != (model.Ignore{}) {
					value = erasure.Canonical(value, c.Ignore)
				}
				if n, ok := new(big.Int).SetString(value, 10); kind.Kind != column.KindString && (!ok || n.String() != value) {
					return fmt.Errorf("value %d of %s cannot be in the integer column %s.%s: write only its digits, "+
						"without leading zeros", i+1, c.Identity, c.Dataset, c.Column)
				}
			}
		}
	}
	return nil
}

// Count sets how many rows the steps of a plan would delete now, and reports the values without any. It stores nothing.
func (t Tables) Count(ctx context.Context, plan *api.Erasure, values map[string][]string) error {
	scratch := deltalake.NewMemoryStore(clock.Wall().Now)
	r, err := erasure.Begin(ctx, scratch, *plan, values)
	if err != nil {
		return err
	}
	l, err := erasure.Load(ctx, scratch)
	if err != nil {
		return err
	}
	found := map[person]bool{}
	for i, s := range plan.Steps {
		if s.Action != model.EraseRows {
			continue
		}
		table, err := t.open(ctx, s.Dataset)
		if table != nil {
			m := notingMatcher{matcherOf(l, r, &s, table), r.ColumnsOf(s.Dataset), found}
			plan.Steps[i].Rows, err = table.Latest().CountRows(ctx, m)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.Dataset, err)
		}
	}
	reportUnmatched(plan, values, found)
	return nil
}
