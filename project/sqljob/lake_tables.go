package sqljob

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/streaming"
)

// tablesAtOnce is how many tables are opened concurrently.
const tablesAtOnce = 16

// TablesOf returns what finds the tables that a lake has. It calls root at most once, since that may ask a cluster.
func TablesOf(ctx context.Context, stores objstore.Openers, root Lake) streaming.Lake {
	if find := root; find != nil {
		once := sync.OnceValues(func() (string, error) { return find(ctx) })
		root = func(context.Context) (string, error) { return once() }
	}
	return lake{ctx, tablestore.NewOpener(stores), root, new(expectedTables)}
}

// lake implements streaming.Lake.
type lake struct {
	ctx      context.Context
	open     tablestore.Opener
	root     Lake
	expected *expectedTables
}

// expectedTables lets the compiler, which asks for one table after the other, wait for many at once.
type expectedTables struct {
	mu    sync.Mutex
	texts []string        // that have not been searched for names
	seen  map[string]bool // names that have been expected
	names []string        // that have not been opened
	found sync.Map        // of foundTable by name, until it is asked for
}

// Expect tells a lake from TablesOf that an SQL file will be compiled with it. When the lake is asked for one table, it
// then opens some of the others that the file names too. Any other lake ignores it.
func Expect(tables streaming.Lake, sql string) {
	if l, ok := tables.(lake); ok {
		l.expected.mu.Lock()
		defer l.expected.mu.Unlock()
		l.expected.texts = append(l.expected.texts, sql)
	}
}

// besides takes the names of some tables to open together with one.
func (e *expectedTables) besides(name string) (others []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.seen == nil {
		e.seen = map[string]bool{}
	}
	for _, sql := range e.texts {
		for _, name := range lakeNames(sql) {
			if !e.seen[name] {
				e.seen[name], e.names = true, append(e.names, name)
			}
		}
	}
	e.texts = nil
	if i := slices.Index(e.names, name); i >= 0 {
		end := min(len(e.names), i+tablesAtOnce)
		others = slices.Clone(e.names[i+1 : end])
		e.names = slices.Delete(e.names, i, end)
	}
	return others
}

// lakeNames guesses the tables of the lake that a file reads, followed by its materialized views.
func lakeNames(sql string) []string {
	statements, _ := syntax.ParseScript(sql, syntax.Spark) // Compile reports the mistakes
	var inputs, views []string
	own := map[string]bool{}
	for _, s := range statements {
		syntax.Walk(s, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.DeclareTable:
				own[n.Table.String()] = true
			case *syntax.CreateView:
				own[n.View.String()] = true
			case *syntax.CreateMaterialized:
				own[n.View.String()], views = true, append(views, n.View.String())
			case *syntax.TableName:
				if !own[n.Name.String()] {
					inputs = append(inputs, n.Name.String())
				}
			}
			return true
		})
	}
	// A path or a URL may lead out of the lake, and is only opened when it is asked for.
	return slices.DeleteFunc(append(inputs, views...), func(name string) bool { return strings.ContainsAny(name, `/\:`) })
}

func (l lake) Table(name string) (*streaming.LakeTable, error) {
	if l.root == nil {
		return nil, nil
	}
	if found, ok := l.expected.found.LoadAndDelete(name); ok {
		return found.(foundTable).table, found.(foundTable).err
	}
	root, err := l.root(l.ctx)
	if err != nil {
		return nil, err
	}
	var others sync.WaitGroup
	defer others.Wait()
	for _, other := range l.expected.besides(name) {
		others.Go(func() {
			t, err := l.read(root, other)
			l.expected.found.Store(other, foundTable{t, err})
		})
	}
	return l.read(root, name)
}

// latest returns the newest version of a table, or nil if there is no such table.
func (l lake) latest(root, name string) (*deltalake.Snapshot, error) {
	at, err := driver.Find(l.ctx, l.open, name, root)
	if err != nil {
		return nil, err
	}
	store, err := l.open(l.ctx, at)
	if err != nil {
		return nil, err
	}
	t, err := deltalake.Open(l.ctx, store, deltalake.TableOptions{ForgetRemoved: true})
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return t.Latest(), nil
}

// StatisticsOf returns what reads the statistics of a lake's tables from their logs. A table that cannot be read has
// none, and its error goes to warn.
func StatisticsOf(ctx context.Context, stores objstore.Openers, root Lake, warn func(error)) Statistics {
	l := lake{ctx: ctx, open: tablestore.NewOpener(stores)}
	return func(table string, columns []string) (stats optimize.Statistics) {
		var s *deltalake.Snapshot
		at, err := root(ctx)
		if err == nil {
			s, err = l.latest(at, table)
		}
		if err != nil {
			name, _, _ := strings.Cut(table, "?") // the query of a URL may hold credentials
			warn(fmt.Errorf("the joins of %s keep their written order, for want of statistics: %w", name, err))
		}
		if s != nil {
			stats.Rows, _ = s.NumRows()
			stats.Bounds = s.ColumnBounds(columns)
		}
		return stats
	}
}

func (l lake) read(root, name string) (*streaming.LakeTable, error) {
	s, err := l.latest(root, name)
	if s == nil {
		return nil, err
	}
	info, isView := view.Describe(s.Protocol(), s.Metadata())
	return &streaming.LakeTable{
		Schema: s.Schema(), View: isView, Definition: info.Definition, AppendOnly: info.AppendOnly,
		Warning: info.Warning(name),
	}, nil
}

type foundTable struct {
	table *streaming.LakeTable
	err   error
}
