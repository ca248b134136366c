// Package projects keeps the records of a cluster's projects in its checkpoint store. A project is a set of jobs, DAGs,
// tables and topics that weir apply deploys together. docs/internals/format/project.md describes the stored objects.
// Settings combines the connections and alert channels of projects with the cluster's.
//
// Concurrency: a Store may be used from any goroutine. The records that it returns are shared, and must not be changed.
//
// Durability: a record is in the checkpoint store when Put returns. Records are not in the Raft log.
package projects

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// This file defines the Store. Each revision of a project is one immutable object, projects/NAME/REVISION.json, and the
// highest revision is the current record. Readers use an in-memory snapshot of the current records.
//
// Invariant: each revision is written at most once, with a put-if-absent. So of two job managers that both believe they
// lead, only one can store the next revision. Put lists the store first instead of trusting its snapshot, and a failed
// write discards the snapshot, because the write may have succeeded.

const (
	recordsFolder = "projects/"
	formatVersion = 3
	// keptRevisions is how many records of each project stay in the store.
	keptRevisions = 100
)

// A storedRecord is the JSON format of a record.
type storedRecord struct {
	Version int         `json:"version"`
	Record  api.Project `json:"record"`
}

func keyOf(name string, revision int64) string {
	return fmt.Sprintf("%s%s/%020d.json", recordsFolder, name, revision)
}

// Options configures a Store. All fields are required.
type Options struct {
	Objects objstore.Store
	Leads   func() error // fails if another job manager may lead by now
	Clock   clock.Clock
	Log     *slog.Logger
}

// A Store has the records of all projects, for one term of a leader.
type Store struct {
	Deployments Deployments

	opts    Options
	written atomic.Int64

	newest atomic.Pointer[records] // nil until the store has been read, and after a write whose outcome is unknown
	mu     sync.Mutex              // held while newest is read from the store or replaced

	revisions sync.Map // of api.ProjectRevision, by key; objects never change, so entries stay valid
}

// records is an immutable snapshot of the newest record of each project, including projects without resources.
type records struct {
	byName  map[string]*api.Project
	owners  map[claim]*api.Project
	aliases map[string]string // the new names of renamed jobs, by pipeline
}

func indexRecords(byName map[string]*api.Project) *records {
	r := &records{byName, map[claim]*api.Project{}, map[string]string{}}
	for _, p := range byName {
		for c := range claims(p) {
			r.owners[c] = p
		}
		for _, resource := range p.Resources {
			if resource.Alias != "" {
				r.aliases[resource.Name] = resource.Alias
			}
		}
	}
	return r
}

// NewStore returns a Store. It reads nothing yet.
func NewStore(o Options) *Store {
	s := &Store{opts: o}
	s.Deployments.records = s
	return s
}

// Written returns how many records this leader has stored.
func (s *Store) Written() int64 { return s.written.Load() }

// list returns the revisions of each project whose key has a prefix, oldest first.
func (s *Store) list(ctx context.Context, prefix string) (map[string][]int64, error) {
	all := map[string][]int64{}
	for info, err := range objstore.All(ctx, s.opts.Objects, prefix, "") {
		if err != nil {
			return nil, err
		}
		name, file, _ := strings.Cut(strings.TrimPrefix(info.Key, recordsFolder), "/")
		if revision, err := strconv.ParseInt(strings.TrimSuffix(file, ".json"), 10, 64); err == nil && info.Key == keyOf(name, revision) {
			all[name] = append(all[name], revision)
		}
	}
	return all, nil
}

func (s *Store) read(ctx context.Context, name string, revision int64) (*api.Project, error) {
	key := keyOf(name, revision)
	var text []byte
	err := objstore.Backoff{}.Do(ctx, func() (err error) {
		text, err = objstore.ReadAll(ctx, s.opts.Objects, key)
		return err
	})
	if err != nil {
		return nil, err
	}
	var o storedRecord
	err = json.Unmarshal(text, &o)
	switch {
	case o.Version > formatVersion:
		return nil, api.Errorf(api.Internal, "the project record %s has version %d, and this weir reads up to %d: use a newer weir", key, o.Version, formatVersion)
	case err != nil || o.Record.Name != name || o.Record.Revision != revision:
		return nil, api.Errorf(api.Internal, "the project record %s in the checkpoint store is damaged: restore it, or delete it and run weir apply again", key)
	}
	return &o.Record, nil
}

// refresh lists the store, reads the records that are newer than the snapshot, and replaces the snapshot. It also
// returns the revisions of each project. The caller holds s.mu.
func (s *Store) refresh(ctx context.Context) (*records, map[string][]int64, error) {
	listed, err := s.list(ctx, recordsFolder)
	if err != nil {
		return nil, nil, err
	}
	known, byName := s.newest.Load(), map[string]*api.Project{}
	for name, revisions := range listed {
		revision := revisions[len(revisions)-1]
		if known != nil && known.byName[name] != nil && known.byName[name].Revision == revision {
			byName[name] = known.byName[name]
		} else if byName[name], err = s.read(ctx, name, revision); err != nil {
			return nil, nil, err
		}
	}
	current := indexRecords(byName)
	s.newest.Store(current)
	return current, listed, nil
}

// cached returns the snapshot, and loads it first if there is none.
func (s *Store) cached(ctx context.Context) (*records, error) {
	current := s.newest.Load()
	if current != nil {
		return current, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	current, _, err := s.refresh(ctx)
	return current, err
}

// AliasOf returns the name to which a project has renamed a job, if the records are in memory, or "".
func (s *Store) AliasOf(pipeline string) string {
	current := s.newest.Load()
	if current != nil {
		return current.aliases[pipeline]
	}
	return ""
}

// Loaded reports whether the records are in memory.
func (s *Store) Loaded() bool { return s.newest.Load() != nil }

// All returns the newest record of each project that has resources, in the order of their names.
func (s *Store) All(ctx context.Context) (all []*api.Project, err error) {
	current, err := s.cached(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(current.byName)) {
		p := current.byName[name]
		if len(p.Resources) > 0 {
			all = append(all, p)
		}
	}
	return all, nil
}

// Newest returns the newest record of each project by name, also of those without resources. The map is shared.
func (s *Store) Newest(ctx context.Context) (map[string]*api.Project, error) {
	current, err := s.cached(ctx)
	if err != nil {
		return nil, err
	}
	return current.byName, nil
}

// MayErase reports whether the lake may have erasures: a project has had identities, or the records cannot be read.
func (s *Store) MayErase(ctx context.Context) bool {
	current, err := s.cached(ctx)
	if err != nil {
		return true
	}
	for _, p := range current.byName {
		if p.Erases {
			return true
		}
	}
	return false
}

func errNoProject(name string) error {
	return api.Errorf(api.NotFound, "the cluster has no project %q: deploy it with weir apply, "+
		"or choose another cluster with --env", name)
}

// Get returns the newest record of a project that has resources.
func (s *Store) Get(ctx context.Context, name string) (*api.Project, error) {
	current, err := s.cached(ctx)
	if err != nil {
		return nil, err
	}
	p := current.byName[name]
	if p != nil && len(p.Resources) > 0 {
		return p, nil
	}
	return nil, errNoProject(name)
}

// SettingsOfDAG returns the settings of the project that owns a DAG, or nil if none does.
func (s *Store) SettingsOfDAG(ctx context.Context, dag string) (map[string]string, error) {
	current, err := s.cached(ctx)
	if err != nil {
		return nil, err
	}
	p := current.owners[claim{api.DAGResource, dag}]
	if p != nil {
		return p.Settings, nil
	}
	return nil, nil
}

// Put stores p as the record that follows the revision p.Revision. It is idempotent: if the newest record came from the
// same request, Put returns that record.
func (s *Store) Put(ctx context.Context, p api.Project) (*api.Project, error) {
	if err := validate(&p); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	current, listed, err := s.refresh(ctx) // the previous leader may have written since the last read
	if err != nil {
		return nil, err
	}
	old := current.byName[p.Name]
	p.Erases = p.Erases || len(p.Identities) > 0
	// Erases is never cleared. A record without it may come from an older client that does not know these fields.
	if old != nil && old.Erases && !p.Erases {
		p.Identities, p.Erases = old.Identities, true
	}
	// This is a retry of a request whose response was lost.
	if old != nil && (p.Revision == old.Revision-1 || p.Revision == 0) && sameContent(*old, p) {
		return old, nil
	}
	if err := current.checkNext(&p); err != nil {
		return nil, err
	}
	p.At, p.Revision = s.opts.Clock.Now().UTC(), 1
	if old != nil {
		p.Revision = old.Revision + 1
	}
	if err := s.write(ctx, &p); err != nil {
		s.newest.Store(nil)
		return nil, err
	}
	byName := maps.Clone(current.byName)
	byName[p.Name] = &p
	s.newest.Store(indexRecords(byName))
	s.written.Add(1)
	s.prune(ctx, &p, listed[p.Name])
	return &p, nil
}

// sameContent reports whether two records differ only in their revision and time.
func sameContent(a, b api.Project) bool {
	a.Revision, a.At, b.Revision, b.At = 0, time.Time{}, 0, time.Time{}
	first, err1 := json.Marshal(a)
	second, err2 := json.Marshal(b)
	return err1 == nil && err2 == nil && bytes.Equal(first, second)
}

func (s *Store) write(ctx context.Context, p *api.Project) error {
	version := 1
	// Version 2 is used only where it is needed. An older leader refuses it, instead of ignoring the erasures.
	if p.Erases {
		version = 2
	}
	// Likewise, it would delete the rows of a masked column, and miss other spellings.
	if slices.ContainsFunc(p.Identities, api.IdentityColumn.NeedsProofs) {
		version = 3
	}
	text, err := json.Marshal(storedRecord{version, *p})
	if err != nil {
		return err
	}
	if err := s.opts.Leads(); err != nil {
		return api.Wrap(api.Unavailable, err)
	}
	err = objstore.Backoff{}.PutOnce(ctx, s.opts.Objects, keyOf(p.Name, p.Revision), text)
	if errors.Is(err, objstore.ErrExists) { // the previous leader may have got the same request
		return api.Errorf(api.Unavailable, "another job manager has just stored revision %d of project %s: send the request again", p.Revision, p.Name)
	}
	return err
}

// prune deletes the records and reports of a project that are older than the newest keptRevisions. It only logs errors.
func (s *Store) prune(ctx context.Context, p *api.Project, revisions []int64) {
	if err := s.Deployments.prune(ctx, p.Name, p.Revision-keptRevisions); err != nil {
		s.opts.Log.Warn("old plans of a project stay until the next apply", "project", p.Name, "err", err)
	}
	for _, revision := range revisions {
		if revision > p.Revision-keptRevisions {
			return
		}
		key := keyOf(p.Name, revision)
		if err := s.opts.Objects.Delete(ctx, key); err != nil {
			s.opts.Log.Warn("an old record of a project stays until the next apply", "key", key, "err", err)
			return
		}
		s.revisions.Delete(key)
		s.Deployments.forget(reportKey(p.Name, revision))
	}
}

// History describes the records of a project, newest first. It also knows a project that no longer has resources.
func (s *Store) History(ctx context.Context, name string) (all []api.ProjectRevision, err error) {
	if !plainName.MatchString(name) {
		return nil, errNoProject(name)
	}
	listed, err := s.list(ctx, recordsFolder+name+"/")
	if err != nil {
		return nil, err
	}
	for _, revision := range slices.Backward(listed[name]) {
		r, err := s.revision(ctx, name, revision)
		if errors.Is(err, objstore.ErrNotFound) { // it has just been pruned
			break
		}
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	if len(all) == 0 {
		return nil, errNoProject(name)
	}
	return all, nil
}

func (s *Store) revision(ctx context.Context, name string, revision int64) (api.ProjectRevision, error) {
	if r, ok := s.revisions.Load(keyOf(name, revision)); ok {
		return r.(api.ProjectRevision), nil
	}
	p, err := s.read(ctx, name, revision)
	if err != nil {
		return api.ProjectRevision{}, err
	}
	r := api.ProjectRevision{Revision: revision, Environment: p.Environment, State: p.State, Commit: p.Commit,
		Dirty: p.Dirty, User: p.User, By: p.By, At: p.At, Resources: len(p.Resources), Rebuilds: len(p.Rebuilds),
		Files: p.Files, Partial: p.Partial, Restores: p.Restores}
	s.revisions.Store(keyOf(name, revision), r)
	return r, nil
}

// WaitsForApply reports whether a project's record says that a job must stay suspended until an apply upgrades it.
func (s *Store) WaitsForApply(ctx context.Context, p dataflow.Pipeline) bool {
	all, _ := s.All(ctx) // if the records cannot be read, the job may run
	for _, project := range all {
		if project.Waits(string(p)) {
			return true
		}
	}
	return false
}
