package connect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// A staticInput is a part of a stream's query that the session computes, and the job looks up in a Delta table.
type staticInput struct {
	rows     *frames.Frame
	location string
	changes  bool // it reads more than the script's own rows
}

// prepare stores the static inputs, which the job needs when it starts.
func (j *streamJob) prepare(r *request) error { return j.storeStatics(r, true) }

func (j *streamJob) storeStatics(r *request, all bool) error {
	for _, s := range j.statics {
		if !all && !s.changes {
			continue
		}
		if err := s.store(r); err != nil {
			return err
		}
	}
	return nil
}

// store replaces the table's rows. No statement could, because a temporary location is among the lake's own files.
func (s staticInput) store(r *request) error {
	rows, err := r.run(s.rows.Query)
	if err != nil {
		return err
	}
	defer rows.Close()
	store, err := urlstore.Open(r.ctx, catalog.Reach(r.server.SQL.Lake, s.location))
	if err != nil {
		return err
	}
	schema := column.NewSchema(external.Nullable(column.StructOf(s.rows.Fields...)).Fields...)
	o := deltalake.CreateOptions{Schema: schema, Properties: stagingProperties, IfNotExists: true}
	table, err := deltalake.Create(r.ctx, store, o)
	if err != nil {
		return err
	}
	if _, err := table.Overwrite(r.ctx, rows.Batches(r.ctx), deltalake.OverwriteOptions{Schema: schema}); err != nil {
		return err
	}
	_, err = table.Vacuum(r.ctx, deltalake.VacuumOptions{})
	return err
}

// withoutCTEs writes common table expressions out, so that each subquery shows whether it reads a stream.
func withoutCTEs(q *syntax.Query, outer map[string]*syntax.CTE) *syntax.Query {
	if q.With != nil && q.With.Recursive {
		return q
	}
	ctes, body := map[string]*syntax.CTE{}, *q
	maps.Copy(ctes, outer)
	for _, c := range cmp.Or(q.With, &syntax.With{}).CTEs {
		ctes[strings.ToLower(c.Name.Name)] = &syntax.CTE{Columns: c.Columns, Query: withoutCTEs(c.Query, ctes)}
	}
	body.With = nil
	return syntax.Replace(&body, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Query:
			if n.With != nil {
				return withoutCTEs(n, ctes)
			}
		case *syntax.TableName:
			if c := ctes[strings.ToLower(n.Name[0].Name)]; c != nil && len(n.Name) == 1 {
				return &syntax.DerivedTable{Query: c.Query, Alias: inputAlias(n, c.Columns)}
			}
		}
		return nil
	})
}

// inputAlias returns the alias of what replaces an item of FROM. It has some columns, unless the item names its own.
func inputAlias(t syntax.Table, columns []syntax.Ident) (alias syntax.Alias) {
	name := syntax.Ident{Name: "_input"}
	switch t := t.(type) {
	case *syntax.TableName:
		alias, name = t.Alias, t.Name[len(t.Name)-1]
	case *syntax.TableFunc:
		alias = t.Alias
	case *syntax.DerivedTable:
		alias = t.Alias
	}
	if alias.Name.Name == "" {
		alias.Name = name
	}
	if alias.Columns == nil {
		alias.Columns = columns
	}
	return alias
}

// declareInputs returns a query that reads only tables of the script.
func (p *streamPlanner) declareInputs(q *syntax.Query) (_ *syntax.Query, err error) {
	q = syntax.Replace(q, func(n syntax.Node) (other syntax.Node) {
		switch n.(type) {
		case *syntax.TableName, *syntax.TableFunc, *syntax.DerivedTable:
			if name := frames.StreamName(n); err == nil && name != "" {
				other, err = p.declareStream(name, n.(syntax.Table))
			} else if err == nil && !frames.ReadsStream(n) {
				other, err = p.declareStatic(n.(syntax.Table))
			}
		}
		return other
	})
	syntax.Walk(q, func(n syntax.Node) bool {
		if t, ok := n.(*syntax.DerivedTable); ok && strings.HasPrefix(t.Alias.Name.Name, ownPrefix) {
			t.Alias.Name.Name = "_cached" // the key of a cache differs between sessions
		}
		return true
	})
	return q, err
}

func (p *streamPlanner) declareStream(name string, item syntax.Table) (syntax.Node, error) {
	s := p.streamSources.named(name)
	if s == nil {
		return nil, wire.Analysisf("TABLE_OR_VIEW_NOT_FOUND", "%s is no stream of this session", name)
	}
	if p.declared[name] == "" {
		table := fmt.Sprint("source_", len(p.declared)+1)
		p.declared[name] = table + "_rows"
		p.job.sources = append(p.job.sources, s.description)
		p.writef("CREATE TABLE %s (%s) WITH (%s)", table, s.columns, p.withLimits(s))
		p.writef("CREATE VIEW %s AS WITH records AS (SELECT * FROM STREAM %s) %s", p.declared[name], table, s.query)
	}
	return &syntax.TableName{Name: syntax.NewName(p.declared[name]), Alias: inputAlias(item, nil)}, nil
}

// withLimits returns the options of a source with its limits per trigger. A Delta source that began with a limit cannot
// go on without one, so the trigger once gets one that is never reached.
func (p *streamPlanner) withLimits(s *streamSource) jobOptions {
	options := maps.Clone(s.options)
	for _, name := range slices.Sorted(maps.Keys(s.limits)) {
		switch limit := s.limits[name]; {
		case limit == "":
		case p.once: // As in Spark, that trigger ignores limits.
			options[name] = fmt.Sprint(int64(1) << 62)
		default:
			options[name], p.job.limited = limit, true
		}
	}
	return options
}

// declareStatic returns the lookup table for an item without a stream, or nil if the job computes it from its parts.
func (p *streamPlanner) declareStatic(item syntax.Table) (syntax.Node, error) {
	names, err := p.Resolver()
	if err != nil {
		return nil, err
	}
	_, isName := item.(*syntax.TableName)
	tree, err := resolve.Query(sqltext.SelectAll(item), names)
	if err != nil {
		if !isName { // it reads the row around it, or its tables will report the mistake
			err = nil
		}
		return nil, err
	}
	var location string
	var fields []column.Field
	if table := onlyTableOf(tree); table != nil {
		location, fields, err = p.deltaForJob(table.Name)
	}
	if err != nil || location != "" && !isName {
		return nil, err
	}
	var columns []syntax.Ident
	for _, c := range tree.Items {
		columns = append(columns, syntax.NewName(c.Name)...)
	}
	if location == "" {
		if location, fields, err = p.addStatic(item, tree); err != nil {
			return nil, err
		}
	}
	p.lookups++
	name := fmt.Sprint("static_", p.lookups)
	p.writef("CREATE TABLE %s (%s) WITH (%s)", name, jobColumns(fields),
		jobOptions{"connector": "delta", "table": location, "lookup.cache.ttl": "1 s"})
	return &syntax.TableName{Name: syntax.NewName(name), Alias: inputAlias(item, columns)}, nil
}

// onlyTableOf returns the table whose current rows a query only filters and projects, or nil.
func onlyTableOf(q *resolve.Select) *syntax.TableName {
	plain := q.Group == nil && q.Generators == nil && q.Windows == nil && q.TimeWindow == nil && !q.Distinct &&
		q.Limit == resolve.NoLimit && q.Offset == 0
	syntax.Walk(&syntax.Select{Items: q.Syntax.Items, Where: q.Syntax.Where}, func(n syntax.Node) bool {
		_, isSubquery := n.(*syntax.Query)
		plain = plain && !isSubquery
		return plain
	})
	switch from := q.From.(type) {
	case *resolve.Derived:
		if _, written := from.At.(*syntax.DerivedTable); plain && written {
			return onlyTableOf(from.Query)
		}
	case *resolve.Scan:
		if name, ok := from.Syntax.(*syntax.TableName); plain && ok && name.AsOf == nil {
			return name
		}
	}
	return nil
}

// addStatic plans to store the rows of an item, and returns the location and the columns of their table.
func (p *streamPlanner) addStatic(item syntax.Table, tree *resolve.Select) (string, []column.Field, error) {
	var fields []column.Field
	for i, c := range tree.Items {
		fields = append(fields, column.Col(stagedColumn(i), c.Type))
	}
	folder, _, _ := strings.Cut(p.options.staging, "?")
	s := staticInput{rows: frameOfTable(item, fields), location: fmt.Sprint(folder, "-static-", len(p.job.statics)+1)}
	syntax.Walk(item, func(n syntax.Node) bool {
		name, isName := n.(*syntax.TableName)
		_, isFunction := n.(*syntax.TableFunc)
		s.changes = s.changes || isFunction || isName && !strings.HasPrefix(name.Name[0].Name, ownPrefix+"rows")
		return true
	})
	p.lifetimes.hold(staticHolder(s.location), namesIn(item)...)
	job := p.job
	job.statics = append(job.statics, s)
	if s.changes {
		job.refresh = func(r *request) error { return job.storeStatics(r, false) }
	}
	location, err := p.jobLocation(s.location)
	return location, fields, err
}

// frameOfTable returns the rows of an item of FROM under other names.
func frameOfTable(t syntax.Table, fields []column.Field) *frames.Frame {
	rows := &syntax.DerivedTable{Query: sqltext.SelectAll(t), Alias: syntax.Alias{Name: syntax.Ident{Name: "_rows"}}}
	for _, f := range fields {
		rows.Alias.Columns = append(rows.Alias.Columns, syntax.NewName(f.Name)...)
	}
	return &frames.Frame{Query: sqltext.SelectAll(rows), Fields: fields}
}
