package lake

import (
	"context"

	"github.com/weirstream/weir/catalog"
)

// An indexChange waits for COMMIT.
type indexChange struct {
	apply    catalog.IndexChange
	optional bool
}

// Indexes returns the lake's indexes as the transaction sees them, whatever the rights are.
func (l *Lake) Indexes(ctx context.Context) ([]catalog.Index, error) {
	c, err := l.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	all, err := c.Indexes(ctx)
	for _, change := range l.Tx.indexes {
		all = change.apply(all)
	}
	return all, err
}

// ChangeIndexes changes the declarations now, or in a transaction at COMMIT. An optional change cannot fail that.
// The caller checks the rights.
func (l *Lake) ChangeIndexes(ctx context.Context, change catalog.IndexChange, optional bool) error {
	c, err := l.Catalog(ctx)
	if err != nil {
		return err
	}
	if l.Tx.Open() {
		l.Tx.indexes = append(l.Tx.indexes, indexChange{change, optional})
		return nil
	}
	return c.ChangeIndexes(ctx, change)
}

func (tx *Staging) publishIndexes(ctx context.Context) error {
	if len(tx.indexes) == 0 {
		return nil
	}
	var changes []catalog.IndexChange
	optional := true
	for _, change := range tx.indexes {
		changes, optional = append(changes, change.apply), optional && change.optional
	}
	err := tx.lake.Names.ChangeIndexes(ctx, changes...)
	if err == nil || !optional {
		return err
	}
	if tx.lake.Warn != nil {
		tx.lake.Warn("the indexes of the transaction were not declared: " + err.Error())
	}
	return nil
}
