package tablecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/deltalake"
)

// This file lets a copy hold other versions beside the current one: at most one for each split that is read again.
// They share the entries of their common files, so the step from one version to the next reads only the new files.

// ErrGone says that a version can no longer be read, or not with the columns that are needed now.
var ErrGone = errors.New("it can no longer be read")

// maxSteps is how many commits are read one by one, before it is faster to start from a Delta checkpoint.
const maxSteps = 16

// A heldVersion is the version that the copy holds for a split.
type heldVersion struct {
	version
	snap   *deltalake.Snapshot
	passed atomic.Bool // the split has moved on to the current version
}

// Current identifies the copy's current version, whichever is selected.
func (v *View) Current() Version { return v.copy.version.id }

// Select makes Get read a version. It reports false unless that is the current one, or is held for the split.
func (v *View) Select(split Split, want Version) bool {
	h := v.copy.held[split]
	switch {
	case want == v.Current():
		v.version = v.copy.version
		if h != nil {
			h.passed.Store(true)
		}
	case h != nil && h.id == want:
		v.version = h.version
		h.passed.Store(false)
	default:
		return false
	}
	return true
}

// Hold loads a version for a split, in place of the one that it had. The copy must have been updated before.
func (c *Copy) Hold(ctx context.Context, split Split, want Version) error {
	c.updating.Lock()
	defer c.updating.Unlock()
	if c.closed || c.store == nil {
		return errNotOpen
	}
	base := &heldVersion{version: c.version}
	for _, h := range c.held {
		if h.id.Number <= want.Number && (h.id.Number > base.id.Number || base.id.Number > want.Number) {
			base = h
		}
	}
	next := &heldVersion{version: base.version, snap: base.snap}
	if base.id != want {
		var err error
		if want.Number > c.table.Latest().Version() { // another lookup has met it
			_, err = c.newest(ctx)
		}
		if err == nil {
			next.snap, err = seek(ctx, c.table, base.snap, want)
		}
		if err == nil {
			next.version, err = c.load(ctx, next.snap, base.version, true)
		}
		if err != nil {
			return asGone(want, err)
		}
	}
	c.replace(split, next)
	return c.tidy(ctx)
}

// replace changes the version of a split. next is nil if it needs none.
func (c *Copy) replace(split Split, next *heldVersion) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.held[split]
	if old != nil {
		for id, f := range old.files {
			if c.version.files[id] == nil && (next == nil || next.files[id] == nil) {
				c.store.dead += f.entries
			}
		}
	}
	c.held[split] = next
	if next == nil {
		delete(c.held, split)
	}
}

// isLive reports whether an entry belongs to one of the copy's versions.
func (c *Copy) isLive(at position) bool {
	for _, h := range c.held {
		if h.has(at) {
			return true
		}
	}
	return c.version.has(at)
}

// seek returns the snapshot of a version. from, which may be nil, is another one of the table.
func seek(
	ctx context.Context, t *deltalake.Table, from *deltalake.Snapshot, want Version,
) (*deltalake.Snapshot, error) {
	// The versions before a seal have erased rows, and may still be there for a moment.
	if want.Number < t.Latest().Sealed() || want.Number > t.Latest().Version() {
		return nil, ErrGone
	}
	for from != nil && from.Version() < want.Number && want.Number-from.Version() <= maxSteps {
		step, err := from.Next(ctx)
		if err != nil || step == nil {
			break
		}
		from = step.To
	}
	if from != nil && versionOf(from.Fingerprint()) == want {
		return from, nil
	}
	snap, err := t.At(ctx, want.Number)
	if err == nil && versionOf(snap.Fingerprint()) != want {
		err = ErrGone
	}
	return snap, err
}

// asGone returns an error about a version, which wraps ErrGone unless it is worth a retry.
func asGone(v Version, err error) error {
	if errors.Is(err, deltalake.ErrNotFound) || errors.As(err, new(*deltalake.VersionError)) ||
		errors.As(err, new(*deltalake.ReplacedError)) {
		err = ErrGone
	}
	return fmt.Errorf("version %d: %w", v.Number, err)
}

// Check returns an error unless the log has the version of each of its records, and a table still has those versions
// with the same types of some columns as now.
func (l *Log) Check(ctx context.Context, t *deltalake.Table, columns []string) error {
	all, gap := l.versions()
	if gap != "" {
		return errors.New(gap)
	}
	var snap *deltalake.Snapshot
	checked, now := map[string]bool{}, t.Latest().Schema()
	for _, v := range all {
		var err error
		if snap, err = seek(ctx, t, snap, v); err != nil {
			return asGone(v, err)
		}
		for _, name := range columns {
			i, k := snap.Schema().Index(name), now.Index(name)
			if i < 0 || k < 0 || !snap.Schema().Fields[i].Type.Equal(now.Fields[k].Type) {
				return fmt.Errorf("version %d does not have the column %s as it is now", v.Number, name)
			}
		}
		var unchecked []*deltalake.AddFile
		for a := range snap.AllFiles() {
			key := fmt.Sprint(t.Objects(a))
			if !checked[key] {
				checked[key], unchecked = true, append(unchecked, a)
			}
		}
		if err := snap.CheckRetained(ctx, slices.Values(unchecked)); err != nil {
			return asGone(v, err)
		}
	}
	return nil
}

// CheckUnchanged returns an error unless all versions in the log have the rows that a table has now, apart from what
// erasures have taken out of them.
func (l *Log) CheckUnchanged(ctx context.Context, t *deltalake.Table) error {
	all, gap := l.versions()
	switch {
	case gap != "":
		return errors.New(gap)
	case t.Latest().Protocol().IsView(): // the deletes of an erasure look like any other
		return errors.New("it is a view")
	case all == nil:
		return nil
	}
	snap, err := seek(ctx, t, nil, all[0])
	for err == nil && snap.Version() < t.Latest().Version() {
		var step *deltalake.Transition
		if step, err = snap.Next(ctx); step == nil {
			return cmp.Or(err, ErrGone)
		}
		if step.ChangesData() && !step.Erases() {
			return fmt.Errorf("version %d has changed its rows", step.To.Version())
		}
		snap = step.To
	}
	return err
}
