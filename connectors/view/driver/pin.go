package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/stream/spi"
)

// A pin is the note of a reader that never comes. It keeps a version for the week that such a note lasts. Its name says
// which state the version belongs to, and a job that restores that state brings the version back.

const pinsDir = maintenance.ReadersDir + "pins/"

func pinPath(build string, changed uint64) string {
	return fmt.Sprintf("%s%s-%d", pinsDir, build, changed)
}

func deletePins(ctx context.Context, store deltalake.Store) error {
	var pins []string
	for info, err := range store.List(ctx, pinsDir, "") {
		if err != nil {
			return err
		}
		pins = append(pins, info.Path)
	}
	return deltalake.DeleteAll(ctx, store, pins)
}

// IsOnlyCopy reports whether a view has rows of an earlier query whose input cannot be replayed.
func (s Sink) IsOnlyCopy(ctx context.Context, env spi.Env) (bool, error) {
	t, err := s.open(ctx, env)
	if err != nil {
		return false, err
	}
	l, err := t.openLog(ctx, t.store)
	if l == nil || err != nil {
		return false, t.explain(err)
	}
	info, _ := stored.Describe(l.snap.Protocol(), l.snap.Metadata())
	return info.Continued, nil
}

// Pin keeps the version of a view that has the rows of a committed checkpoint, and all later ones. It does nothing if
// the view does not show the checkpoint's build.
func (s Sink) Pin(ctx context.Context, env spi.Env, of []dataflow.CommitHandle) error {
	t, err := s.open(ctx, env)
	if err != nil {
		return err
	}
	return t.explain(t.pin(ctx, of))
}

func (t *target) pin(ctx context.Context, of []dataflow.CommitHandle) error {
	l, err := t.openLog(ctx, t.store)
	if l == nil || err != nil {
		return err
	}
	if len(of) > 0 { // without a checkpoint, the newest version is pinned
		cp, err := t.readCheckpoint(of[len(of)-1].Epoch, of)
		if err != nil || l.record.Build != cp.build {
			return err
		}
		for l.record.Build == cp.build && l.record.Changed > cp.after {
			earlier, err := l.table.At(ctx, l.snap.Version()-1)
			if err == nil {
				err = l.moveTo(earlier)
			}
			if err != nil {
				return err
			}
		}
	}
	note, _ := json.Marshal(maintenance.Note{Version: l.snap.Version() + 1}) // a number cannot fail
	return t.store.Put(ctx, pinPath(l.record.Build, l.record.Changed), note)
}

// pinned returns the pinned version to which a view, which may be nil, must return for some state. It returns nil if
// the view matches the state, or if no such version is whole.
func (t *target) pinned(ctx context.Context, main *log, build string, changed uint64) (*deltalake.Snapshot, error) {
	if main == nil || main.record.Job != t.job() || !main.isAhead(build, changed) {
		return nil, nil
	}
	text, err := t.store.Get(ctx, pinPath(build, changed))
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, nil
	}
	var note maintenance.Note
	if err == nil {
		err = json.Unmarshal(text, &note)
	}
	if err != nil {
		return nil, err
	}
	kept, err := maintenance.FirstUnread(ctx, t.store, note.Version+1, t.now())
	if err != nil || kept > note.Version || note.Version <= main.record.Swept {
		return nil, err
	}
	return main.table.At(ctx, note.Version-1)
}

// rollBack brings a pinned version back if a new checkpoint continues its state.
func (c *committer) rollBack(ctx context.Context, cp *checkpoint) error {
	main := c.main
	if main == nil || uint64(cp.epoch) <= main.record.Epoch {
		return nil
	}
	old, err := c.pinned(ctx, main, cp.build, cp.before)
	if old == nil {
		return err
	}
	r, err := stored.RecordOf(old)
	if err != nil {
		return err
	}
	tx := c.begin("RESTORE")
	tx.Metadata = old.Metadata()
	tx.Parameters = map[string]string{"queryId": c.job(), "version": fmt.Sprint(old.Version())}
	for _, a := range main.snap.Files() {
		tx.remove(a, true)
	}
	// The rows are copied, because the sweep relies on no commit bringing an object back.
	x, err := (&log{table: main.table, snap: old}).index(ctx)
	if err != nil {
		return err
	}
	var copies []merge
	for _, f := range x.files {
		copies = append(copies, mergeOf(f))
	}
	if err := c.rewriteAll(ctx, old, copies, inlineTag); err != nil {
		return err
	}
	for _, m := range copies {
		m.result.add.DataChange = true
		tx.Adds = append(tx.Adds, m.result.add)
	}
	if r.InputsFile != "" {
		if r.Inputs, err = c.store.Get(ctx, r.InputsFile); err != nil {
			return err
		}
	}
	r.InputsFile, r.Replaced = "", main.replacedBy(r.Build)
	main.files, main.inputs = nil, ""
	return c.commit(ctx, main, tx, *r)
}
