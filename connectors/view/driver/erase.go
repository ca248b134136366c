package driver

import (
	"context"
	"encoding/json"

	"github.com/weirstream/weir/deltalake"
)

// EraseView deletes the rows of a view that match, purges it, and seals its history. m may be nil. The view's job must
// be gone, or held with all its output committed, and must never retract those rows. The other rows keep their ids.
//
// Only a view that appends may be given a deltalake.RowMasker that masks some of its rows.
// If m has the method Mentions, corrected records that it finds become skipped ones in the view's input positions.
//
// It returns the rows that all calls with this id have deleted, the version of the seal, and the view's build.
func EraseView(
	ctx context.Context, store deltalake.Store, id int64, m deltalake.RowMatcher,
) (rows, version int64, build string, err error) {
	e, err := openEditor(ctx, store)
	if err == nil {
		err = deletePins(ctx, store) // first, because a pin lets a job bring the rows back
	}
	if err == nil {
		err = e.erase(ctx, id, m)
	}
	if err == nil {
		_, err = e.purge(ctx, e.log.snap.Files())
	}
	if err == nil {
		err = e.seal(ctx, m)
	}
	if err != nil {
		return 0, 0, "", err
	}
	return e.log.snap.ErasedRows(id), e.log.snap.Version(), e.log.record.Build, nil
}

func (e editor) erase(ctx context.Context, id int64, m deltalake.RowMatcher) error {
	commit, found, err := e.log.snap.PrepareErase(ctx, id, m)
	if err != nil || found == nil {
		return err
	}
	x, err := e.log.index(ctx)
	if err != nil {
		return err
	}
	tx := &transaction{Commit: commit, at: e.now()}
	var merges []merge
	for _, matches := range found {
		f := x.files[matches.File.Path]
		for _, row := range matches.Rows {
			f.deleted.Add(row)
			f.live--
		}
		tx.remove(f.add, true)
		if f.live > 0 {
			merges = append(merges, mergeOf(f))
		}
	}
	e.masks = m
	if err := e.rewriteAll(ctx, e.log.snap, merges, inlineTag); err != nil {
		return err
	}
	for _, m := range merges {
		m.result.add.DataChange = true
		tx.Adds = append(tx.Adds, m.result.add)
	}
	return e.commit(ctx, tx)
}

// seal puts the input positions into its commit, so that all earlier objects with positions can go.
func (e editor) seal(ctx context.Context, m deltalake.RowMatcher) error {
	commit, err := e.log.snap.PrepareSeal(ctx)
	if err != nil {
		return err
	}
	if r := &e.log.record; r.Inputs != nil || r.InputsFile != "" {
		inputs, err := r.ReadInputs(ctx, e.store)
		if err != nil {
			return err
		}
		people, ok := m.(interface{ Mentions([]byte) bool })
		for _, in := range inputs {
			for i := range in.Overrides {
				if o := &in.Overrides[i]; ok && people.Mentions([]byte(o.Record)) {
					o.Record, o.Patch = "", false
				}
			}
		}
		r.InputsFile = ""
		r.Inputs, _ = json.Marshal(inputs) // they were read from JSON
	}
	return e.commit(ctx, &transaction{Commit: commit})
}
