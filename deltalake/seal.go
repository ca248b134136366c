package deltalake

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"
)

// A seal is an empty commit at which the history of a table can be cut. Unlike other commits, it has no statistics and
// no condition that could name a deleted row. Later Delta checkpoints leave out the files that were removed before it,
// because a path has partition values.

// sealApp is the application whose version is that of the newest seal.
const sealApp = "weir.seal"

// Sealed returns the version of the newest seal, or 0. A copy that was made of an earlier version may have erased rows.
func (s *Snapshot) Sealed() int64 { return s.txns[sealApp].Version }

// tombstonesAfter returns the time, in milliseconds, after which a removed file belongs in a Delta checkpoint.
func (s *Snapshot) tombstonesAfter(now time.Time) int64 {
	after := now.Add(-s.tombstoneRetention()).UnixMilli()
	if sealed := s.txns[sealApp].LastUpdated; sealed != nil {
		return max(after, *sealed)
	}
	return after
}

// PrepareSeal returns the commit that SealHistory would make after this version.
func (s *Snapshot) PrepareSeal(ctx context.Context) (Commit, error) {
	whole, err := s.withRemoved(ctx)
	if err != nil {
		return Commit{}, err
	}
	now := s.table.opts.Now()
	at := max(now.UnixMilli(), s.tombstonesAfter(now))
	for r := range whole.removes.all() { // the clock of another writer may be ahead
		at = max(at, r.DeletionTimestamp)
	}
	seal := Txn{AppID: sealApp, Version: s.version + 1, LastUpdated: &at}
	return Commit{Operation: "SEAL HISTORY", Base: s, Exclusive: true, txns: []Txn{seal}}, nil
}

// SealHistory commits a version that changes nothing, for CutHistory.
func (t *Table) SealHistory(ctx context.Context) (version int64, err error) {
	m, err := t.retried(ctx, func(s *Snapshot) (*Commit, *changes, error) {
		c, err := s.PrepareSeal(ctx)
		return &c, &changes{}, err
	})
	if err != nil {
		return 0, err
	}
	return m.Version, nil
}

// CutHistory deletes the versions before a seal, whatever the retention is, and the files that only they name. Data
// files that no version names go if they are older than orphansBefore, so no such file may be waiting for its commit.
// Followers must have read the seal. After an error the later versions are whole, and the call can be repeated.
func (t *Table) CutHistory(ctx context.Context, seal int64, orphansBefore time.Time) error {
	s, err := t.At(ctx, seal)
	if err != nil {
		return err
	}
	if seal == 0 || s.Sealed() != seal {
		return fmt.Errorf("deltalake: the history cannot be cut at version %d: use a version from SealHistory", seal)
	}
	if err := t.guardView(s.protocol, s.metadata); err != nil {
		return err
	}
	if err := t.WriteCheckpoint(ctx, s); err != nil {
		return err
	}
	log, err := listLog(ctx, t.store, 0)
	if err != nil {
		return err
	}
	base := bestCheckpoint(log, seal, nil)
	at := slices.IndexFunc(log, func(f logFile) bool { return f.kind == logCommit && f.version == seal })
	if at < 0 || len(base) == 0 || base[0].version != seal {
		return fmt.Errorf("deltalake: the log does not list version %d with its checkpoint: try again", seal)
	}
	if err := t.readCheckpoint(ctx, t.emptySnapshot(seal), base); err != nil {
		return err
	}
	cut := historyCut{t: t, seal: s, log: log, sealedAt: log[at].info.Modified, orphansBefore: orphansBefore}
	paths, err := cut.unusedFiles(ctx)
	if err != nil {
		return err
	}
	if err := DeleteAll(ctx, t.store, paths); err != nil { // before the entries that name them
		return err
	}
	if _, err := t.deleteLogFiles(ctx, slices.DeleteFunc(log, func(f logFile) bool { return f.first >= seal })); err != nil {
		return err
	}
	if folder := folderOf(t.store); folder != nil {
		return folder.removeEmptyPartitions()
	}
	return nil
}

// A historyCut finds the files that the versions from a seal on do without.
type historyCut struct {
	t                       *Table
	seal                    *Snapshot
	log                     []logFile
	sealedAt, orphansBefore time.Time
}

func (c historyCut) unusedFiles(ctx context.Context) (paths []string, err error) {
	stored, err := c.storedFiles(ctx)
	if err != nil {
		return nil, err
	}
	// An older commit names only files that are old enough to go as orphans.
	recent := slices.IndexFunc(c.log, func(f logFile) bool {
		return f.kind == logCommit && (f.version == c.seal.version || !f.info.Modified.Before(c.orphansBefore))
	})
	logged := c.seal.usedFiles(time.Time{})
	if err := c.t.markUnread(ctx, c.log[recent].version, logged); err != nil {
		return nil, err
	}
	newest, err := c.t.Refresh(ctx) // this also proves that the listing was of this table
	if err != nil {
		return nil, err
	}
	used := newest.usedFiles(time.UnixMilli(math.MaxInt64))
	if err := c.t.markUnread(ctx, c.seal.version, used); err != nil {
		return nil, err
	}
	if err := c.markSidecars(ctx, logged, used); err != nil {
		return nil, err
	}
	used[manifestFolder+"manifest"] = true
	for a := range newest.files.all() {
		used[manifestFolder+newest.hiveFolder(a)+"manifest"] = true
	}
	for _, f := range stored {
		if !used[f.Path] && (logged[f.Path] || c.mayBeOrphan(f)) {
			paths = append(paths, f.Path)
		}
	}
	return paths, nil
}

// storedFiles lists the table's folder, without other tables below it.
func (c historyCut) storedFiles(ctx context.Context) (files []ObjectInfo, err error) {
	if folder := folderOf(c.t.store); folder != nil {
		if files, err = folder.unfinished(ctx); err != nil {
			return nil, err
		}
	}
	nested := map[string]bool{}
	for info, err := range c.t.store.List(ctx, "", "") {
		if err != nil {
			return nil, err
		}
		if dir, _, ok := strings.Cut(info.Path, "/"+logDir); ok {
			nested[dir+"/"] = true
		}
		files = append(files, info)
	}
	for dir := range nested {
		files = slices.DeleteFunc(files, func(f ObjectInfo) bool { return strings.HasPrefix(f.Path, dir) })
	}
	return files, nil
}

func (c historyCut) markSidecars(ctx context.Context, logged, used map[string]bool) error {
	for _, f := range c.log {
		if f.kind != logCheckpoint && f.kind != logCheckpointV2 || !c.seal.protocol.hasWriter("v2Checkpoint") {
			continue
		}
		paths, _, err := c.t.sidecarsOf(ctx, &f)
		if err != nil {
			return err
		}
		for _, p := range paths {
			logged[p], used[p] = true, used[p] || f.version >= c.seal.version
		}
	}
	return nil
}

// mayBeOrphan reports whether a file goes although no entry of the log names it.
func (c historyCut) mayBeOrphan(f ObjectInfo) bool {
	switch name := path.Base(f.Path); {
	case strings.HasPrefix(f.Path, manifestFolder):
		return name == "manifest"
	case strings.HasPrefix(f.Path, sidecarDir), strings.HasPrefix(f.Path, changeFolder+"/"):
		return f.Modified.Before(c.sealedAt) // a commit with change files conflicts with a seal
	case isTemp(f.Path),
		!c.seal.hidden(f.Path) && (strings.HasSuffix(name, ".parquet") || strings.HasPrefix(name, "deletion_vector_")):
		return f.Modified.Before(c.orphansBefore)
	}
	return false
}

// checkUncut refuses a commit that passes a seal, if CutHistory has taken one of its new files for an orphan, or may
// still do so. Writers with an AppID are spared the second check, because an erasure waits for their files.
func (t *Table) checkUncut(ctx context.Context, c *Commit, latest *Snapshot) error {
	var seal ObjectInfo // zero once the cut has ended, which deletes the entry before the seal last
	if c.AppID == "" {
		_, err := t.store.Stat(ctx, commitPath(latest.Sealed()-1))
		if err == nil {
			seal, err = t.store.Stat(ctx, commitPath(latest.Sealed()))
		}
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	var paths []string
	for _, a := range c.Adds {
		paths = append(paths, t.Objects(a)...)
	}
	return eachAtOnce(ctx, paths, func(ctx context.Context, path string) error {
		f, err := t.store.Stat(ctx, path)
		if errors.Is(err, ErrNotFound) || err == nil && f.Modified.Before(seal.Modified) {
			return &ConflictError{ConcurrentDeleteRead, latest.Sealed(), "began an erasure of uncommitted files"}
		}
		return err
	})
}

// withdrawFromCut deletes a commit that CutHistory has passed. Its version may have been free only because of the cut,
// and then no reader sees it.
func (t *Table) withdrawFromCut(ctx context.Context, version int64) error {
	err := fmt.Errorf("deltalake: the history was cut while version %d was written: "+
		"check whether the table has the change, and repeat it if not", version)
	return errors.Join(err, DeleteAll(ctx, t.store, []string{checksumPath(version), commitPath(version)}))
}
