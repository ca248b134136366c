package deltalake

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// Purge rewrites the data files that still hold deleted rows or dropped columns, so that Vacuum can remove that data
// from the store. where chooses files as FilesFor does, and may be nil. No row changes.
func (t *Table) Purge(ctx context.Context, where *Expr) (*Metrics, error) {
	return t.retried(ctx, func(s *Snapshot) (*Commit, *changes, error) {
		d := &changes{}
		files, err := s.FilesFor(cmp.Or(where, &Expr{Op: "lit", Val: column.BoolOf(true)}))
		if err != nil {
			return nil, d, err
		}
		var bins [][]*AddFile
		for _, a := range files {
			stale, err := s.holdsDeletedData(ctx, a)
			if err != nil {
				return nil, d, err
			}
			if stale {
				bins = append(bins, []*AddFile{a})
			}
		}
		if bins == nil {
			return nil, d, nil
		}
		params := map[string]string{"applyPurge": "true", "predicate": "[]"}
		if where != nil {
			params["predicate"] = plainjson.Text([]string{where.String()})
		}
		return &Commit{Operation: "REORG", Parameters: params, rearranges: true}, d, t.compactBins(ctx, s, bins, OptimizeOptions{}, d)
	})
}

func (s *Snapshot) holdsDeletedData(ctx context.Context, a *AddFile) (bool, error) {
	if a.DeletionVector != nil || !s.spec.mapped { // only a mapped table can drop columns
		return a.DeletionVector != nil, nil
	}
	store, path, err := s.table.resolve(a.Path)
	if err != nil {
		return false, err
	}
	f, err := openParquet(ctx, store, path, a.Size)
	if err != nil {
		return false, err
	}
	stored, err := f.Schema()
	if err != nil {
		return false, err
	}
	return hasDroppedField(stored.Struct(), s.spec.tracked().schema.Struct()), nil
}

// hasDroppedField reports whether the type in a data file has a field that the type of a mapped table lacks.
func hasDroppedField(stored, current *Type) bool {
	if stored == nil || current == nil || current.IsVariant() {
		return false
	}
	types := map[string]*Type{}
	for _, f := range current.Fields {
		name, _ := f.Physical(true)
		types[name] = f.Type
	}
	return hasDroppedField(stored.Key, current.Key) || hasDroppedField(stored.Elem, current.Elem) ||
		slices.ContainsFunc(stored.Fields, func(f Field) bool { return types[f.Name] == nil || hasDroppedField(f.Type, types[f.Name]) })
}
