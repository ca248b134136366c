package describe

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// CoverageOf returns how far a table equals its query, or nil if no job's query computes it. A table upstream that the
// user may not see counts as unknown.
func (d *Describer) CoverageOf(ctx context.Context, path []string) *coverage.Coverage {
	name := strings.Join(path, ".")
	resolver := coverage.Resolver{Read: func(table string) (*coverage.Record, error) {
		at := path
		if table != name {
			database, own, inLake := tablename.Split(table)
			if !inLake {
				return nil, nil
			}
			at = stmt.InLake([]string{database, own})
		}
		t, err := d.lake.Open(ctx, at)
		if errors.Is(err, deltalake.ErrNotFound) || errors.As(err, new(*lake.ViewError)) ||
			errors.As(err, new(*lake.NotDeltaError)) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		return view.CoverageOf(ctx, t.Store(), t.Latest().Protocol(), t.Latest().Metadata())
	}}
	return resolver.Of(name)
}

// coverageRows returns the rows of DESCRIBE EXTENDED about the coverage of a table.
func (d *Describer) coverageRows(ctx context.Context, path []string) (rows [][2]string) {
	c := d.CoverageOf(ctx, path)
	if c == nil {
		return nil
	}
	rows = append(rows, [2]string{"Coverage", string(c.State)})
	for _, e := range c.Exceptions {
		rows = append(rows, [2]string{"Coverage Exception", e.String()})
	}
	if c.Unknown != "" {
		rows = append(rows, [2]string{"Coverage Unknown", c.Unknown})
	}
	return rows
}

// WarnOfExceptions follows a plain DESCRIBE, whose rows are only the columns.
func (d *Describer) WarnOfExceptions(ctx context.Context, path []string) {
	for _, e := range cmp.Or(d.CoverageOf(ctx, path), new(coverage.Coverage)).Exceptions {
		if d.lake.Warn != nil {
			d.lake.Warn("exception in " + strings.Join(path, ".") + ", " + e.String())
		}
	}
}
