package connect

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A cached DataFrame or view is a subquery whose alias is its key. The first statement that has it stores its rows, and
// all statements read those instead, so they agree on values such as uuid():
//
//	SELECT * FROM (SELECT uuid() AS u FROM t) AS key  =>  SELECT * FROM (SELECT c0 AS u FROM stored) AS key
//
// Views and clients keep only the left form, so the rows can be dropped at any time.

// A frameCache is the cache of one DataFrame or view.
type frameCache struct {
	level  *wire.StorageLevel // only reported: the rows are in a file
	planID *int64             // nil unless it is a DataFrame
	byName bool               // only cacheTable has asked for it, so it ends with its view
	paths  []string           // that the DataFrame loads
	names  []string           // of the objects that it needs

	rows  *frames.Source // nil until it is filled
	drop  func()
	reads []string // the locations of its tables and files

	versions string // of its tables, if it only keeps random values
}

// query reads a filled cache. Session.Keep names the columns by their positions.
func (c *frameCache) query() *syntax.Query {
	stored := &syntax.Select{From: []syntax.Table{c.rows.Table}}
	for i, f := range c.rows.Columns {
		value := &syntax.Column{Name: syntax.NewName(fmt.Sprint("c", i))}
		stored.Items = append(stored.Items, &syntax.SelectItem{X: value, Alias: syntax.NewName(f.Name)[0]})
	}
	return &syntax.Query{Body: stored}
}

func (c *frameCache) release() {
	if c.rows != nil {
		c.drop()
	}
	c.rows, c.reads = nil, nil
}

func (v *views) uncache(key string) {
	if c := v.caches[key]; c != nil {
		c.release()
		delete(v.caches, key)
	}
}

// frameKey identifies a DataFrame. Two that were built alike differ in their plan ids.
func frameKey(relation *wire.Relation) string {
	sum := sha256.Sum256(wire.Marshal(relation))
	return fmt.Sprintf("%sframe %x", ownPrefix, sum[:12])
}

var defaultStorageLevel = &wire.StorageLevel{UseDisk: true, UseMemory: true, Deserialized: true, Replication: 1}

// persistence is persist, unpersist or storageLevel.
func (r *request) persistence(m *wire.AnalyzePlanRequest, out *wire.AnalyzePlanResponse) error {
	switch {
	case m.Persist != nil:
		out.Persist = &wire.Empty{}
		return r.persist(m.Persist.Relation, cmp.Or(m.Persist.StorageLevel, defaultStorageLevel))
	case m.Unpersist != nil && m.Unpersist.Relation != nil:
		out.Unpersist = &wire.Empty{}
		r.views.uncache(frameKey(m.Unpersist.Relation))
	case m.GetStorageLevel != nil && m.GetStorageLevel.Relation != nil:
		out.GetStorageLevel = &wire.StorageLevelResult{StorageLevel: &wire.StorageLevel{Replication: 1}}
		if c := r.views.caches[frameKey(m.GetStorageLevel.Relation)]; c != nil {
			out.GetStorageLevel.StorageLevel = c.level
		}
	default:
		return errNoPlan
	}
	return nil
}

func (r *request) persist(relation *wire.Relation, level *wire.StorageLevel) error {
	if _, err := r.batchFrame(relation); err != nil || !level.UseDisk && !level.UseMemory {
		return err
	}
	if relation.Common == nil || relation.Common.PlanID == nil {
		return wire.Errorf(wire.InvalidPlanInput, "", "a DataFrame needs a plan id to be cached")
	}
	key := frameKey(relation)
	c := cmp.Or(r.views.caches[key], &frameCache{level: level})
	c.planID, c.byName, c.paths, r.views.caches[key] = relation.Common.PlanID, false, nil, c
	all := &r.views
	r.lifetimes.objects[key] = func() { all.uncache(key) }
	r.lifetimes.hold(cacheHolder(*c.planID), key)
	for _, m := range r.loaded {
		for _, path := range append(slices.Clip(m.Paths), newIOOptions(m.Options)["path"]) {
			if at, err := r.location(path); err == nil {
				c.paths = append(c.paths, folderKey(at))
			}
		}
	}
	return nil
}

// CacheKey implements frames.Cacher.
func (r *request) CacheKey(relation *wire.Relation, fields []column.Field) string {
	for key, c := range r.views.caches {
		if c.planID == nil || *c.planID != *relation.Common.PlanID || key != frameKey(relation) {
			continue
		}
		if c.rows != nil && len(fields) > 0 && !sameLayout(column.StructOf(fields...), column.StructOf(c.rows.Columns...)) {
			c.release() // Another writer has changed the schema of a table.
		}
		return key
	}
	return ""
}

// RandomKey implements frames.Cacher. The script cannot see or drop such a cache, which lasts as long as its DataFrame.
func (r *request) RandomKey(relation *wire.Relation) string {
	key, all := frames.RandomPrefix+frameKey(relation), &r.views
	if all.caches[key] == nil {
		all.caches[key] = &frameCache{}
		r.lifetimes.objects[key] = func() { all.uncache(key) }
		r.lifetimes.hold(randomHolder(*relation.Common.PlanID), key)
	}
	return key
}

// followTables drops the rows of a cache of random values when a table that its query names has a new version. The
// script has not asked for a cache, so it must see what other processes commit.
func (r *request) followTables(c *frameCache, q *syntax.Query) {
	var versions string
	replaceTables(q, nil, func(t *syntax.TableName) syntax.Table {
		if r.sql.IsTemporary(t.Name) {
			return t
		}
		info, _ := r.lookupTable(t.Name) // Without the table, the rows are dropped, and the query reports the error.
		if info != nil {
			versions += fmt.Sprintln(info.Location, info.Version)
		}
		return t
	})
	if versions != c.versions {
		c.release()
		c.versions = versions
	}
}

// cacheKeyOf returns the key of a view or table. No subquery has that of a table, so its cache is never filled.
func (r *request) cacheKeyOf(name syntax.Name) (string, error) {
	if v := r.views.named[sqltext.NameKey(name)]; v != nil {
		return v.key, nil
	}
	if r.sql.IsTemporary(name) {
		return ownPrefix + "table " + sqltext.NameKey(name), nil
	}
	info, err := r.existingTable(name)
	if err != nil {
		return "", err
	}
	return ownPrefix + "table " + strings.ToLower(info.Database+"."+info.Name), nil
}

// cacheStatement is CACHE TABLE, UNCACHE TABLE or CLEAR CACHE. level may be nil.
func (r *request) cacheStatement(n *syntax.Cache, level *wire.StorageLevel) error {
	if n.Table == nil {
		for key := range r.views.caches {
			if !strings.HasPrefix(key, frames.RandomPrefix) {
				r.views.uncache(key)
			}
		}
		return nil
	}
	if n.Query != nil {
		if err := r.createSQLView(&syntax.CreateView{View: n.Table, Query: n.Query}); err != nil {
			return err
		}
	}
	key, err := r.cacheKeyOf(n.Table)
	switch {
	case err != nil && n.IfExists && classify(err).Class == tableNotFound:
	case err != nil:
		return err
	case n.Verb == "UNCACHE TABLE":
		r.views.uncache(key)
	case r.views.caches[key] == nil:
		r.views.caches[key] = &frameCache{level: cmp.Or(level, defaultStorageLevel), byName: true}
		if v := r.views.named[sqltext.NameKey(n.Table)]; v != nil {
			r.views.caches[key].planID = v.planID
		}
	}
	return nil
}

// withCaches returns a statement that reads stored rows for its cached DataFrames. done must follow its success.
func (r *request) withCaches(statement syntax.Statement) (_ syntax.Statement, done func(), err error) {
	done = func() {}
	switch n := statement.(type) {
	case *syntax.CreateView:
		if n.Temporary {
			done = func() { r.forgetView(n.View) }
		}
		return n, done, nil
	case *syntax.CreateFileView:
		return n, func() { r.forgetView(n.View) }, nil
	case *syntax.Drop:
		if (n.Kind == "VIEW" || n.Kind == "TABLE") && r.sql.IsTemporary(n.Name) {
			return n, func() { r.forgetView(n.Name) }, nil
		}
	case *syntax.Refresh:
		if v := r.views.named[sqltext.NameKey(n.Table)]; v != nil && !n.Analyze && r.views.caches[v.key] != nil {
			return n, r.views.caches[v.key].release, nil
		}
	case *syntax.AlterView, *syntax.CreateSQLFunction, *syntax.Describe, *syntax.Explain: // which run no query
		return n, done, nil
	}
	if len(r.views.caches) == 0 {
		return statement, done, nil
	}
	if name, changes := subjectOf(statement); changes {
		info, _ := r.lookupTable(*name) // The statement reports what is wrong with its table.
		if info != nil && info.Location != "" {
			done = func() { r.invalidate(info.Location) }
		}
	}
	statement, _, err = readCaches(r, inlineViews(r, statement))
	return statement, done, err
}

// readCaches puts stored rows into a tree, and returns the locations that they came from.
func readCaches[N syntax.Node](r *request, root N) (_ N, reads []string, err error) {
	root = syntax.Replace(root, func(n syntax.Node) syntax.Node {
		t, ok := n.(*syntax.DerivedTable)
		if !ok || err != nil || r.views.caches[t.Alias.Name.Name] == nil {
			return nil
		}
		c := r.views.caches[t.Alias.Name.Name]
		alias := t.Alias
		if strings.HasPrefix(alias.Name.Name, frames.RandomPrefix) {
			r.followTables(c, t.Query)
			alias.Name.Name = "_stored" // The result may pass here again, and then no longer names the tables.
		}
		if err = r.fillCache(c, t.Query); err != nil {
			return t
		}
		reads = append(reads, c.reads...)
		return &syntax.DerivedTable{Query: c.query(), Alias: alias}
	})
	return root, reads, err
}

func (r *request) fillCache(c *frameCache, q *syntax.Query) error {
	if c.rows != nil {
		return nil
	}
	c.names = namesIn(q)
	q, reads, err := readCaches(r, q)
	if err != nil || c.rows != nil { // The view of a cached DataFrame has its key twice.
		return err
	}
	out, err := r.run(q)
	if err != nil {
		return err
	}
	defer out.Close()
	for _, location := range r.sql.Opened() {
		reads = append(reads, folderKey(location))
	}
	reads = append(reads, c.paths...)
	slices.Sort(reads)
	c.reads = slices.Compact(reads)
	c.rows, c.drop, err = r.keep(out.Schema, out.Batches(r.ctx))
	return err
}

// folderKey is the same for all spellings of a location, and is a prefix of the keys of the locations within it.
func folderKey(location string) string {
	location, _, _ = strings.Cut(catalog.Canonical(location), "?")
	return strings.TrimSuffix(location, "/") + "/"
}

// invalidate drops the cached rows that came from a location, as Spark does when a session writes there.
func (r *request) invalidate(location string) {
	folder := folderKey(location)
	for _, c := range r.views.caches {
		if !slices.ContainsFunc(c.reads, func(read string) bool { return strings.HasPrefix(read, folder) }) {
			continue
		}
		c.release()
		for _, name := range c.names { // Its readers list their files again.
			if id, ok := strings.CutPrefix(name, snapshotPrefix); ok {
				r.sql.DropSnapshot(id)
			}
		}
	}
}

// saveAndInvalidate is save. A statement that writes files names no table, so withCaches does not notice it.
func (r *request) saveAndInvalidate(m *wire.Write) error {
	if err := r.save(m); err != nil || m.Mode == wire.SaveIgnore {
		return err
	}
	if at, err := r.location(cmp.Or(m.Path, newIOOptions(m.Options)["path"])); err == nil { // JDBC has none.
		r.invalidate(at)
	}
	return nil
}

// checkpoint is always eager and local. The id of its rows is the name of their table.
func (r *request) checkpoint(m *wire.Checkpoint) (*wire.CachedRelation, error) {
	f, err := r.batchFrame(m.Relation)
	if err != nil {
		return nil, err
	}
	out, err := r.run(f.Query)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	rows, drop, err := r.keep(out.Schema, out.Batches(r.ctx))
	if err != nil {
		return nil, err
	}
	id, drop := rows.Table.(*syntax.TableName).Name[0].Name, r.observeRows(rows, f.Query, drop)
	rows.Columns, r.views.checkpoints[id], r.lifetimes.objects[id] = f.Fields, rows, drop
	r.lifetimes.hold(checkpointHolder(id), id)
	return &wire.CachedRelation{RelationID: id}, nil
}

// cached returns the rows of a checkpoint.
func (r *request) cached(m *wire.CachedRelation) (*frames.Source, error) {
	if c := r.views.checkpoints[m.RelationID]; c != nil {
		return new(*c), nil
	}
	return nil, wire.Errorf(wire.InvalidPlanInput, "", "this session has no DataFrame with the id %q", m.RelationID)
}

// removeCached is called when Python collects the DataFrame of a checkpoint.
func (r *request) removeCached(m *wire.CachedRelation) error {
	if m == nil {
		return errNoPlan
	}
	delete(r.views.checkpoints, m.RelationID)
	r.lifetimes.hold(checkpointHolder(m.RelationID))
	r.lifetimes.sweep()
	return nil
}
