package connect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// Under spark-submit, a DataFrame keeps the views that it was made from. Scripts rely on that when they reuse a name:
//
//	df = spark.sql("SELECT x + 1 AS x FROM v")
//	df.createOrReplaceTempView("v")
//
// The engine looks up a view in each statement. So spark.sql and createTempView inline the views that they read.

// views is what a session keeps of its temporary views and cached DataFrames.
type views struct {
	named       map[string]*tempView      // by sqltext.NameKey; the engine has them too
	read        map[int64]namedRead       // what spark.table meant when it first arrived, by plan id
	caches      map[string]*frameCache    // by key
	checkpoints map[string]*frames.Source // by id
}

func newViews() views {
	return views{
		named: map[string]*tempView{}, read: map[int64]namedRead{},
		caches: map[string]*frameCache{}, checkpoints: map[string]*frames.Source{},
	}
}

// A tempView is one that the script has created from a query or a DataFrame.
type tempView struct {
	query     *syntax.Query    // its tables have their databases
	key       string           // under which it may be cached
	planID    *int64           // of its DataFrame, if it has one
	settings  dialect.Settings // of the session when it was created
	table     syntax.Name      // if it is a whole table, which statements can then change through it
	streaming bool
}

// globalTemp is the database of global temporary views.
const globalTemp = "global_temp"

// createView is DataFrame.createTempView and its variants.
func (r *request) createView(m *wire.CreateView) error {
	name, err := parseTableName(m.Name)
	if err != nil || len(name) > 1 {
		return wire.Analysisf("", "%q is no name of a temporary view: use only letters, digits and underscores", m.Name)
	}
	if m.IsGlobal {
		name = syntax.NewName(globalTemp, name[0].Name)
	}
	f, err := r.frames.Relation(m.Input)
	if err != nil {
		return err
	}
	if m.Input.Common == nil { // Readers must follow a view that the server replaces, as for the sink memory.
		return r.runCommand(&syntax.CreateView{Temporary: true, Replace: m.Replace, View: name, Query: f.Query})
	}
	v := &tempView{query: inlineViews(r, f.Query), key: frameKey(m.Input), planID: m.Input.Common.PlanID}
	if !f.Streaming { // The functions of a job keep their names, by which its state is restored.
		if v.query, err = withFunctions(r, v.query, r.history.registered); err != nil {
			return err
		}
	}
	if m.Input.Read != nil || scannedTable(m.Input) != nil {
		t, ok := v.query.Body.(*syntax.Select).From[0].(*syntax.TableName)
		if ok && t.AsOf == nil && !r.sql.IsTemporary(t.Name) {
			v.table = t.Name
		}
	}
	return r.defineView(name, m.Replace, v)
}

// createSQLView is CREATE TEMPORARY VIEW. Such a view follows the views that it reads, in Spark too.
func (r *request) createSQLView(n *syntax.CreateView) error {
	if n.IfNotExists && r.sql.IsTemporary(n.View) {
		return nil
	}
	q := replaceTables(n.Query, nil, r.qualifyTable)
	if n.Columns != nil {
		q = sqltext.SelectAll(&syntax.DerivedTable{Query: q, Alias: syntax.Alias{Name: n.View[0], Columns: n.Columns}})
	}
	return r.defineView(n.View, n.Replace, &tempView{query: q, key: r.newName("view")})
}

func (r *request) defineView(name syntax.Name, replace bool, v *tempView) error {
	key := sqltext.NameKey(name)
	switch exists := r.sql.IsTemporary(name); {
	case exists && !replace:
		return wire.Analysisf("TEMP_TABLE_OR_VIEW_ALREADY_EXISTS", "the temporary view %s exists: replace or drop it", name)
	case exists && r.views.reads(v.query, key):
		return wire.Analysisf("RECURSIVE_VIEW", "the view %s would read itself: give the new one another name", name)
	}
	if err := r.runCommand(&syntax.CreateView{Temporary: true, Replace: true, View: name, Query: v.query}); err != nil {
		return err
	}
	v.streaming = frames.ReadsStream(inlineViews(r, v.query))
	v.settings, r.views.named[key] = r.environment().settings, v
	r.lifetimes.hold(viewHolder(key), append(namesIn(v.query), v.key)...)
	return nil
}

// reads reports whether a query names a view, directly or through others.
func (v *views) reads(q *syntax.Query, view string) (found bool) {
	replaceTables(q, nil, func(t *syntax.TableName) syntax.Table {
		key := sqltext.NameKey(t.Name)
		found = found || key == view || v.named[key] != nil && v.reads(v.named[key].query, view)
		return t
	})
	return found
}

// forgetView follows each statement that replaces or drops a temporary view.
func (r *request) forgetView(name syntax.Name) {
	key := sqltext.NameKey(name)
	if strings.HasPrefix(key, ownPrefix) {
		return
	}
	for other, v := range r.views.named {
		if other != key && !r.views.reads(v.query, key) {
			continue
		}
		if c := r.views.caches[v.key]; c != nil && c.byName {
			r.views.uncache(v.key)
		}
		v.key = r.newName("view")
	}
	delete(r.views.named, key)
	r.lifetimes.hold(viewHolder(key))
}

// A namedRead is the table or the view that spark.table has found.
type namedRead struct {
	key    string // of the relation, because two clients of one session can use the same plan id
	source frames.Source
}

// readNamed is spark.table. It keeps its meaning after USE, and when a temporary view takes the name.
func (r *request) readNamed(relation *wire.Relation) (*frames.Source, error) {
	m := relation.Read.NamedTable
	name, err := parseTableName(m.UnparsedIdentifier)
	if err != nil || relation.Common == nil || relation.Common.PlanID == nil {
		return r.readTable(m)
	}
	id, key := *relation.Common.PlanID, frameKey(relation)
	if known := r.views.read[id]; known.key == key {
		return &known.source, nil
	}
	var source *frames.Source
	switch v := r.views.named[sqltext.NameKey(name)]; {
	case v != nil && len(m.Options) == 0:
		source = &frames.Source{
			Table:     &syntax.DerivedTable{Query: inlineViews(r, sqltext.SelectAll(&syntax.TableName{Name: name}))},
			Qualifier: name.Parts(), Streaming: v.streaming,
		}
	case len(name) > 1 || r.sql.IsTemporary(name):
		return r.readTable(m)
	default:
		name = syntax.NewName(r.environmentOf(relation).database, name[0].Name)
		if found, err := r.findTable(&syntax.TableName{Name: name}); err != nil || found == nil {
			return r.readTable(m) // which leaves it to the statement to say what is wrong
		}
		source, err = r.readTable(&wire.NamedTable{UnparsedIdentifier: nameText(name), Options: m.Options})
		if err != nil {
			return nil, err
		}
	}
	r.views.read[id] = namedRead{key, *source}
	return source, nil
}

// inlineViews returns a tree that keeps its meaning after USE, and when the script's views are replaced or dropped.
func inlineViews[N syntax.Node](r *request, root N) N {
	return inlineViewsWithin(r, root, r.environment().settings)
}

// inlineViewsWithin is inlineViews for a tree that is computed in some time zone and ANSI mode.
func inlineViewsWithin[N syntax.Node](r *request, root N, around dialect.Settings) N {
	return replaceTables(root, nil, func(t *syntax.TableName) syntax.Table {
		v := r.views.named[sqltext.NameKey(t.Name)]
		if v == nil || t.AsOf != nil || t.Hints != nil {
			return r.qualifyTable(t)
		}
		q := inlineViewsWithin(r, v.query, v.settings)
		if v.settings != around || v.settings != r.environment().settings { // A cache is filled in the session's.
			q = resolve.WithSettings(q, v.settings)
		}
		if !v.streaming {
			q = frames.Keyed(q, v.key)
		}
		name := syntax.NewName(cmp.Or(t.Alias.Name.Name, t.Name[len(t.Name)-1].Name))
		return &syntax.DerivedTable{Query: q, Alias: syntax.Alias{Name: name[0], Columns: t.Alias.Columns}}
	})
}

func (r *request) qualifyTable(t *syntax.TableName) syntax.Table {
	t = new(*t)
	if !r.sql.IsTemporary(t.Name) {
		t.Name = r.withDatabase(t.Name)
	}
	return t
}

// replaceTables copies a tree, and replaces the table names that mean no common table expression. ctes are those
// around the tree.
func replaceTables[N syntax.Node](root N, ctes []string, replace func(*syntax.TableName) syntax.Table) N {
	with, visible := cmp.Or(withClause(root), &syntax.With{}), slices.Clone(ctes)
	for _, c := range with.CTEs {
		visible = append(visible, c.Name.Name)
	}
	return syntax.Replace(root, func(n syntax.Node) syntax.Node {
		if inner := withClause(n); inner != nil && inner != with {
			return replaceTables(n, visible, replace)
		}
		switch n := n.(type) {
		case *syntax.CTE:
			earlier := len(ctes) + slices.Index(with.CTEs, n)
			if with.Recursive {
				earlier++
			}
			c := *n
			c.Query = replaceTables(n.Query, visible[:earlier], replace)
			return &c
		case *syntax.TableName:
			if len(n.Name) > 1 || !column.ContainsFold(visible, n.Name[0].Name) {
				return replace(n)
			}
		}
		return nil
	})
}

func withClause(n syntax.Node) *syntax.With {
	switch n := n.(type) {
	case *syntax.Query:
		return n.With
	case *syntax.Insert:
		return n.With
	case *syntax.InsertDirectory:
		return n.With
	case *syntax.Update:
		return n.With
	case *syntax.Delete:
		return n.With
	case *syntax.Merge:
		return n.With
	}
	return nil
}
