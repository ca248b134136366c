package index

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/clock"
)

// A follower keeps the store of an index at the newest version of its table.
type follower struct {
	set    *Set
	index  *index
	folder string // of the store, within that of the Set
	source source
	store  *store // nil: none is open
	polls  schedule
}

// run returns when ctx ends. It leaves the store open.
func (f *follower) run(ctx context.Context) {
	x, o := f.index, &f.set.opts
	for x.wanted.Load() == 0 && !x.behind.Load() && (x.maxLag.Load() == 0 || o.OnDemand) {
		select {
		case <-x.wake:
		case <-ctx.Done():
			return
		}
	}
	log := o.Log.With("database", x.table.Database, "table", x.table.Name, "index", x.name)
	f.polls = schedule{billed: f.set.billed, wantedAt: o.Clock.Monotonic(), changed: o.Clock.Monotonic()}
	var pause time.Duration
	for ctx.Err() == nil {
		before := x.shape.Load()
		switch err := f.sync(ctx); {
		case err == nil:
			if pause > 0 || x.shape.Load() != before {
				log.Info("index is ready", "version", f.store.state.Version.Version)
			}
			pause = 0
			f.wait(ctx)
		case ctx.Err() == nil:
			log.Warn("index cannot follow its table", "error", err)
			pause = min(max(2*pause, 5*shortestPause), longestPause)
			_ = clock.Sleep(ctx, o.Clock, pause) // the loop looks at ctx
		}
	}
}

// wait returns when the next poll is due.
func (f *follower) wait(ctx context.Context) {
	x, c := f.index, f.set.opts.Clock
	for ctx.Err() == nil {
		now := c.Monotonic()
		f.polls.noteLookups(now, time.Duration(x.wanted.Swap(0)))
		pause := f.polls.pause(time.Duration(x.maxLag.Load()))
		if x.behind.Load() || x.damaged.Load() {
			pause = shortestPause
		}
		left, wake := f.polls.polled+pause-now, x.wake
		if left <= 0 {
			return
		}
		if f.polls.wanted > 0 { // each lookup would wake it
			left, wake = min(left, shortestPause), nil
		}
		timer := c.NewTimer(left)
		select {
		case <-timer.C():
		case <-wake:
		case <-ctx.Done():
		case <-x.hurry:
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// sync publishes the newest version. If it cannot, lookups keep the one that they have, or none.
func (f *follower) sync(ctx context.Context) error {
	f.index.behind.Store(false)
	err := errDamaged
	if !f.index.damaged.Load() {
		err = f.advance(ctx)
	}
	if kept := f.set.opts.Dir; errors.Is(err, errUnusable) && f.store == nil && kept != "" { // of an earlier run
		return errors.Join(err, f.set.env.fs.RemoveAll(filepath.Join(kept, f.folder)))
	}
	if errors.Is(err, errDamaged) || pebble.IsCorruptionError(err) || errors.Is(err, errUnusable) ||
		f.store != nil && f.store.torn {
		return errors.Join(err, f.discard())
	}
	return err
}

func (f *follower) advance(ctx context.Context) (err error) {
	defer func() { // a file that breaks the reader must not end the server at each start
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v\n%s", errUnusable, p, debug.Stack())
		}
	}()
	x, checked := f.index, f.set.opts.Clock.Monotonic()
	snap, newRows, err := f.source.newest(ctx)
	if err != nil {
		return err
	}
	f.polls.notePoll(checked, newRows)
	old := x.shape.Load()
	if old != nil && old.table == f.source.spelled && f.store.state.Version == snap.Fingerprint() {
		x.confirm(checked)
		return nil
	}
	files := snap.Files()
	if HasForeignFiles(files) {
		return fmt.Errorf("%w: it has files outside its own folder, as a shallow clone does", errUnusable)
	}
	sh, err := shapeOf(f.source.spelled, snap, x.columns)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnusable, err)
	}
	if old != nil && old.id == sh.id {
		sh = old // so handles stay valid
	}
	if err := f.open(sh); err != nil {
		return err
	}
	if f.store.state.Shape == "" {
		if err := f.set.builds.Acquire(ctx, 1); err != nil {
			return err
		}
		defer f.set.builds.Release(1)
	}
	if err := f.store.update(ctx, f.source.table, snap, files, sh); err != nil {
		return err
	}
	x.publish(f.store, sh, checked)
	return nil
}

// open gives the follower a store that has a shape, or is empty.
func (f *follower) open(sh *shape) error {
	if f.store != nil && f.store.state.Shape == sh.id {
		return nil
	}
	if err := f.discard(); err != nil {
		return err
	}
	root, err := f.set.folder.open()
	if err == nil {
		f.store, err = openStore(f.set.env, filepath.Join(root, f.folder), sh.id)
	}
	return err
}

// discard deletes the open store, if there is one.
func (f *follower) discard() error {
	s := f.store
	if s == nil {
		return nil
	}
	return errors.Join(f.close(false), s.fs.RemoveAll(s.dir))
}

// close ends lookups. With flush, the next follower starts from the present version.
func (f *follower) close(flush bool) (err error) {
	s := f.store
	if s == nil {
		return nil
	}
	f.index.publish(nil, nil, 0)
	f.index.damaged.Store(false)
	f.store = nil
	if flush && s.checkDisk() == nil { // on a full disk, Pebble would try for ever
		err = s.db.Flush()
	}
	return errors.Join(err, s.db.Close())
}
