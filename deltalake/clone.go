package deltalake

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// CloneOptions says how a table is cloned.
type CloneOptions struct {
	Deep       bool              // copy the data files, instead of naming those of the source
	Replace    bool              // a table at the target gets the clone as its next version, and keeps its id and history
	Properties map[string]string // override those of the source
	Table      TableOptions
}

// Clone makes a shallow clone of the snapshot at the root of target: a table of
// its own whose log names the data files of the source by absolute path. Both must
// be folder stores. The clone breaks when Vacuum takes files from the source that
// it still names; its own Vacuum never touches them.
func (s *Snapshot) Clone(ctx context.Context, target Store, opts TableOptions) (*Table, error) {
	return s.CloneWith(ctx, target, CloneOptions{Table: opts})
}

// CloneWith is Clone with options. A deep clone works between any stores, and copies only the files that the target
// does not have from an earlier clone. If it fails, the copies stay until Vacuum removes them.
func (s *Snapshot) CloneWith(ctx context.Context, target Store, o CloneOptions) (*Table, error) {
	root, err := s.cloneRoot(target, o.Deep)
	if err != nil {
		return nil, err
	}
	c, err := s.cloneCommit(root, o)
	if err != nil {
		return nil, err
	}
	t, err := Open(ctx, target, o.Table)
	switch {
	case errors.Is(err, errNoTable):
		t, err = newClone(target, c, o.Table)
	case err == nil && o.Replace:
		err = t.Latest().replaceByClone(c)
	case err == nil:
		err = fmt.Errorf("%w: there is a table at the target of the clone", ErrExists)
	}
	if err != nil {
		return nil, err
	}
	old, kept := t.Latest(), map[fileKey]bool{}
	var files []*AddFile
	if o.Deep {
		files, err = s.copyFiles(ctx, old)
	} else {
		files, err = s.linkFiles(root)
	}
	if err != nil {
		return nil, err
	}
	for _, a := range files {
		kept[a.key()] = true
		if !old.files.has(a.key()) {
			a.DataChange = true
			c.Adds = append(c.Adds, a)
		}
	}
	for _, a := range old.Files() {
		if !kept[a.key()] {
			c.Removes = append(c.Removes, new(a.remove(t.opts.Now().UnixMilli(), true)))
		}
	}
	if _, err := t.Commit(ctx, *c); err != nil {
		return nil, err
	}
	return t, nil
}

// cloneRoot checks that the snapshot can be cloned, and returns its folder if it has one.
func (s *Snapshot) cloneRoot(target Store, deep bool) (string, error) {
	from, fromFolder := bare(s.table.store).(*FolderStore)
	_, toFolder := bare(target).(*FolderStore)
	if !deep && (!fromFolder || !toFolder) {
		return "", &UnsupportedError{Op: "written", Feature: "a shallow clone of or into a store that is not a folder"}
	}
	if s.protocol.IsView() {
		return "", errors.New("deltalake: a materialized view cannot have a clone, because its job deletes the files that it replaces: copy the rows with CREATE TABLE AS SELECT")
	}
	if err := s.checkWrite(); err != nil || !fromFolder {
		return "", err
	}
	return filepath.Abs(from.root)
}

// cloneCommit returns the commit of a clone, without its files.
func (s *Snapshot) cloneCommit(root string, o CloneOptions) (*Commit, error) {
	meta := s.metadata.clone()
	for k, v := range o.Properties {
		if err := errors.Join(checkProperty(k, &v), keptProperty(k)); err != nil {
			return nil, err
		}
		if meta.Configuration[k] != v && (slices.Contains(lastingProperties, k) || strings.HasPrefix(k, "delta.constraints.")) {
			return nil, fmt.Errorf("deltalake: a clone has the property %s of its source: change it afterwards", k)
		}
		meta.Configuration[k] = v
	}
	protocol, err := neededProtocol(s.spec.schema, meta.Configuration, s.protocol)
	if err != nil {
		return nil, err
	}
	meta.dropProtocolProperties()
	delete(meta.Configuration, timeSinceVersion) // these describe the history of the source
	delete(meta.Configuration, timeSinceMillis)
	mark, err := s.rowMark()
	if err != nil {
		return nil, err
	}
	c := &Commit{Operation: "CLONE", Protocol: protocol, Metadata: meta, preserves: true, rowsTaken: mark + 1,
		Parameters: map[string]string{"source": cmp.Or(root, meta.ID), "sourceVersion": fmt.Sprint(s.version), "isShallow": fmt.Sprint(!o.Deep)}}
	for _, name := range slices.Sorted(maps.Keys(s.domains)) {
		if name != rowTrackingDomain {
			c.system = append(c.system, s.domains[name])
		}
	}
	return c, nil
}

// newClone returns the table whose first version is to be c.
func newClone(store Store, c *Commit, opts TableOptions) (*Table, error) {
	o, err := opts.filled()
	if err != nil {
		return nil, err
	}
	c.create, c.Metadata.ID, c.Metadata.CreatedTime = true, uuid.NewString(), o.Now().UnixMilli()
	t := &Table{store: store, opts: o}
	t.mu.latest = &Snapshot{table: t, version: -1, protocol: c.Protocol, metadata: c.Metadata, files: newFileSet(), removes: newRemoveMap(),
		txns: map[string]Txn{}, domains: map[string]DomainMetadata{}, base: -1}
	t.mu.refreshed = o.Now()
	return t, t.mu.latest.finish()
}

// replaceByClone makes c the version after s.
func (s *Snapshot) replaceByClone(c *Commit) error {
	if err := errors.Join(s.checkWrite(), s.checkRemoval("a clone")); err != nil {
		return err
	}
	old, meta := s.metadata, c.Metadata
	if mappingMode(old) != mappingMode(meta) && s.NumFiles() > 0 || s.protocol.hasWriter("rowTracking") || c.Protocol.hasWriter("rowTracking") {
		return errors.New("deltalake: a clone cannot replace a table if their column mapping differs, or either has row tracking: drop the table first")
	}
	spec, err := NewFileSpec(meta)
	if err == nil {
		err = s.feedsInto(spec)
	}
	if err != nil {
		return fmt.Errorf("deltalake: clone: %w", err)
	}
	meta.ID, meta.CreatedTime = old.ID, old.CreatedTime
	for _, k := range []string{"delta.enableInCommitTimestamps", timeSinceVersion, timeSinceMillis} {
		if v, ok := old.Configuration[k]; ok {
			meta.Configuration[k] = v
		}
	}
	if len(s.spec.clustered) > 0 && !slices.ContainsFunc(c.system, func(d DomainMetadata) bool { return d.Domain == clusteringDomain }) {
		c.system = append(c.system, spec.clusteringAction(nil))
	}
	c.Base, c.ReadAll, c.redefines, c.Protocol = s, true, true, raiseProtocol(s.protocol, c.Protocol.Features())
	if c.Protocol == s.protocol {
		c.Protocol = nil
	}
	return nil
}

// linkFiles returns the files of the snapshot, which lies in the folder root, with absolute paths.
func (s *Snapshot) linkFiles(root string) (files []*AddFile, err error) {
	absolute := func(logPath string) (string, error) {
		store, p, err := s.table.resolve(logPath)
		if err != nil {
			return "", err
		}
		base := root
		if store != s.table.store {
			base = "/"
		}
		// Spark looks for a file by the text that it would write itself: file:/ and the path.
		u := url.URL{Scheme: "file", OmitHost: true, Path: filepath.ToSlash(filepath.Join(base, filepath.FromSlash(p)))}
		return u.String(), nil
	}
	for _, a := range s.Files() {
		n := *a
		if n.Path, err = absolute(a.Path); err != nil {
			return nil, err
		}
		if d := a.DeletionVector; d != nil && d.StorageType == "u" {
			file, err := d.file()
			if err != nil {
				return nil, err
			}
			v := *d
			v.StorageType = "p"
			if v.PathOrInlineDv, err = absolute(file); err != nil {
				return nil, err
			}
			n.DeletionVector = &v
		}
		files = append(files, &n)
	}
	return files, nil
}

// copyFiles copies the files of the snapshot into the table of another. The name of a copy identifies its original, so
// it never overwrites other data.
func (s *Snapshot) copyFiles(ctx context.Context, to *Snapshot) (files []*AddFile, err error) {
	present := map[string]bool{}
	for a := range to.AllFiles() {
		present[a.Path] = true
	}
	for _, a := range s.Files() {
		n := *a
		sum := sha256.Sum256(fmt.Appendln(nil, s.metadata.ID, a.Path, a.Size, a.ModificationTime))
		n.Path = encodePath(fmt.Sprintf("%spart-%x.parquet", s.hiveFolder(a), sum[:16]))
		if !present[n.Path] {
			if err := s.table.copyFile(ctx, a, to.table.store, decodePath(n.Path)); err != nil {
				return nil, fmt.Errorf("deltalake: clone %s: %w", a.Path, err)
			}
		}
		copied := []*AddFile{&n}
		if a.DeletionVector != nil {
			deleted, err := s.table.ReadVector(ctx, a)
			if err == nil {
				copied, err = to.table.WriteVectors(ctx, copied, []RowBitmap{deleted})
			}
			if err != nil {
				return nil, err
			}
		}
		files = append(files, copied...)
	}
	return files, nil
}

func (t *Table) copyFile(ctx context.Context, a *AddFile, to Store, name string) error {
	const chunkBytes = 16 << 20
	from, path, err := t.resolve(a.Path)
	if err != nil {
		return err
	}
	w, err := to.Create(ctx, name)
	if err != nil {
		return err
	}
	for at := int64(0); at < a.Size; at += chunkBytes {
		chunk, err := from.GetRange(ctx, path, at, min(chunkBytes, a.Size-at))
		if err == nil {
			_, err = w.Write(chunk)
		}
		if err != nil {
			return errors.Join(err, w.Abort())
		}
	}
	return w.Close()
}
