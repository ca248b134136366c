package sql

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// A definition is the compiled script of a materialized view.
type definition struct {
	*streaming.Job
	view      *streaming.View
	functions expr.Functions
}

func (s *Session) definition(lake streaming.Lake, name, script string) (*definition, error) {
	if err := streaming.CheckFunctions(script, s.opts.Functions); err != nil && s.opts.Confined {
		return nil, errNoPython
	} else if err != nil {
		return nil, err
	}
	job, err := s.compile(lake, "the definition of "+name, script, "")
	if err != nil {
		return nil, err
	}
	if len(job.Views) == 0 {
		return nil, fmt.Errorf("the definition of %s has no materialized view", name)
	}
	return &definition{job, job.Views[len(job.Views)-1], job.Functions.Bind(nil, s.python.forJobs())}, nil
}

func (d *definition) dropsBadRows() bool { return d.Plan.Errors.Action != plan.Fail }

// print prints a query over the names of the script. table returns what the script does not define as a temporary view.
func (d *definition) print(q *syntax.Query, replay ducksql.Replay, table func(syntax.Table) (*ducksql.Table, error)) (*ducksql.Query, error) {
	return ducksql.Print(q, ducksql.Options{Dialect: d.Dialect, Functions: d.functions, Replay: replay, AsJob: true, Table: func(x syntax.Table) (*ducksql.Table, error) {
		for _, v := range slices.Backward(d.TemporaryViews) {
			if names(x, v.View.String()) {
				return &ducksql.Table{View: v.Query, Names: v.Columns}, nil
			}
		}
		return table(x)
	}})
}

func names(x syntax.Table, name string) bool {
	t, ok := x.(*syntax.TableName)
	return ok && strings.EqualFold(t.Name.String(), name)
}

// selectFrom returns SELECT items FROM (q) AS v(columns) WHERE condition. Without items it selects all columns.
func selectFrom(q *syntax.Query, columns []syntax.Ident, items []*syntax.SelectItem, condition syntax.Expr) *syntax.Query {
	if items == nil {
		items = []*syntax.SelectItem{{Span: q.Span, X: &syntax.Star{Span: q.Span}}}
	}
	from := &syntax.DerivedTable{Span: q.Span, Query: q, Alias: syntax.Alias{Name: syntax.Ident{Name: "v"}, Columns: columns}}
	return &syntax.Query{Span: q.Span, Body: &syntax.Select{Span: q.Span, Items: items, From: []syntax.Table{from}, Where: condition}}
}

// rowsOf returns the query of a view with its declared columns, and without the rows that it drops. Each of musts is a
// constraint that fails the view instead, and its violations.
func (d *definition) rowsOf(v *syntax.CreateMaterialized) (q *syntax.Query, musts map[string]*syntax.Query) {
	q, musts = v.Query, map[string]*syntax.Query{}
	var columns []syntax.Ident
	var items []*syntax.SelectItem
	constraints := slices.Clone(v.Expectations)
	for _, def := range v.Columns {
		var value syntax.Expr = &syntax.Column{Span: def.Span, Name: syntax.Name{def.Name}}
		if def.NotNull {
			present := &syntax.Expectation{Name: syntax.Ident{Name: def.Name.Name + " NOT NULL"}, Condition: &syntax.Is{Span: def.Span, X: value, Not: true, What: "NULL"}, OnViolation: "FAIL UPDATE"}
			if constraints = append(constraints, present); d.dropsBadRows() {
				present.OnViolation = "DROP ROW"
			}
		}
		if def.Type != nil {
			value = &syntax.Cast{Span: def.Span, X: value, Type: def.Type}
		}
		columns, items = append(columns, def.Name), append(items, &syntax.SelectItem{Span: def.Span, X: value, Alias: def.Name})
	}
	if columns != nil {
		q = selectFrom(q, columns, items, nil)
	}
	for _, c := range constraints {
		switch c.OnViolation {
		case "DROP ROW":
			q = selectFrom(q, nil, nil, c.Condition)
		case "FAIL UPDATE":
			musts[c.Name.Name] = selectFrom(q, nil, nil, &syntax.Is{Span: c.Span, X: c.Condition, Not: true, What: "TRUE"})
		}
	}
	return q, musts
}

// materialized returns the description of a table that must be a materialized view.
func materialized(name string, snap *deltalake.Snapshot) (view.Info, error) {
	info, ok := view.Describe(snap.Protocol(), snap.Metadata())
	if !ok {
		return info, fmt.Errorf("%s is a table, and no materialized view", name)
	}
	return info, nil
}

// dropMaterialized is DROP MATERIALIZED VIEW.
func (s *Session) dropMaterialized(ctx context.Context, f *fragment, n *syntax.Drop, out Output) error {
	t, err := s.lake.open(ctx, f.table(n.Name))
	if err == nil {
		_, err = materialized(n.Name.String(), t.Latest())
	}
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return err
	}
	return s.dropTable(ctx, f, n, out)
}

// A refresh recomputes a view that has a schedule.
type refresh struct {
	s    *Session
	path []string
	name string
	info view.Info
	*definition

	table  *deltalake.Table // that may write the view; nil if it does not exist yet
	store  deltalake.Store
	inputs map[string]*ducksql.Table
}

// refreshView is REFRESH MATERIALIZED VIEW.
func (s *Session) refreshView(ctx context.Context, f *fragment, n *syntax.RefreshView, out Output) error {
	r := &refresh{s: s, path: f.table(n.View), inputs: map[string]*ducksql.Table{}}
	r.name = strings.Join(r.path, ".")
	if err := r.open(ctx, n); err != nil {
		return err
	}
	rows, err := r.compute(ctx)
	if err != nil {
		return fmt.Errorf("view %s: %w", r.name, err)
	}
	defer rows.drop()
	v := r.view.Syntax
	o := deltalake.CreateOptions{Schema: rows.schema, PartitionColumns: syntax.Names(v.PartitionBy), Properties: map[string]string{}, Table: viewWriter}
	for _, p := range v.Properties {
		o.Properties[p.Key] = p.Value
	}
	maps.Copy(o.Properties, r.properties())
	if v.Comment != nil {
		o.Description = v.Comment.Value
	}
	if r.table != nil {
		name := strings.Join(r.path, ".")
		if have := r.table.Latest().Metadata().PartitionColumns; !slices.EqualFunc(have, o.PartitionColumns, strings.EqualFold) {
			return fmt.Errorf("the view %s is partitioned by (%s), and a refresh keeps that: drop the view first", name, strings.Join(have, ", "))
		}
		if err := s.replace(ctx, r.table, o, rows.all); err != nil {
			return fmt.Errorf("table %s: %w", name, err)
		}
		done := fmt.Sprintf("%s is at version %d", name, r.table.Latest().Version())
		if exposed := o.Properties[viewscript.ExposedProperty]; exposed != "" {
			done += "; " + viewscript.Advice(name, exposed)
		}
		return out.Done(done, 0)
	}
	t, err := deltalake.CreateFrom(ctx, r.store, o, rows.all, deltalake.WriteOptions{TimeZone: time.UTC})
	if err != nil {
		return fmt.Errorf("view %s: %w", r.name, err)
	}
	return out.Done(fmt.Sprintf("%s is at version %d", r.name, t.Latest().Version()), 0)
}

// properties returns the table properties that describe the view. They have no credentials.
func (r *refresh) properties() map[string]string {
	info := r.info
	if r.view.Script != r.view.Definition {
		info.Definition = r.view.Definition
	}
	info.Definition = viewscript.Redact(info.Definition)
	sum := sha256.Sum256([]byte(info.Definition))
	info.Fingerprint = fmt.Sprintf("%x", sum[:12])
	all := info.Properties()
	if r.table != nil {
		s := r.table.Latest()
		was, _ := view.Describe(s.Protocol(), s.Metadata())
		recorded := s.Metadata().Configuration[viewscript.ExposedProperty]
		if exposed := viewscript.Exposed(recorded, was.Definition, info.Definition); exposed != "" {
			all[viewscript.ExposedProperty] = exposed
		}
	}
	return all
}

var viewWriter = deltalake.TableOptions{Engine: "weir-sql", MaintainsView: true}

// open finds the view and its definition. A statement with a definition creates or changes the view of its job.
func (r *refresh) open(ctx context.Context, n *syntax.RefreshView) error {
	need := catalog.Modify
	if n.Definition != nil {
		need = catalog.Create
	}
	at, err := r.s.lake.location(ctx, r.path)
	if err == nil {
		err = r.s.lake.may(ctx, r.path, need)
	}
	if err == nil {
		r.store, err = cloud.Open(ctx, at)
	}
	if err != nil {
		return err
	}
	switch t, err := r.s.lake.open(ctx, r.path); {
	case errors.Is(err, deltalake.ErrNotFound) && n.Definition == nil:
		return r.s.lake.unknown(r.name)
	case errors.Is(err, deltalake.ErrNotFound):
	case err != nil:
		return err
	default:
		if r.info, err = materialized(r.name, t.Latest()); err != nil {
			return err
		}
		if r.table, err = deltalake.Open(ctx, t.Store(), viewWriter); err != nil {
			return err
		}
	}
	if n.Definition != nil {
		if r.table != nil && r.info.Owner != n.Job.Value {
			return fmt.Errorf("the view %s belongs to the job %s: drop it first, or give this one another name", r.name, r.info.Owner)
		}
		r.info = view.Info{Owner: n.Job.Value, Definition: n.Definition.Value}
	}
	if r.definition, err = r.s.definition(jobLake{ctx, r.s.lake}, r.name, r.info.Definition); err != nil {
		return err
	}
	if r.view.Syntax.Schedule == nil {
		return fmt.Errorf("the job %s updates %s at each checkpoint: only a view with a SCHEDULE is refreshed", r.info.Owner, r.name)
	}
	return nil
}

// compute returns the rows of the view.
func (r *refresh) compute(ctx context.Context) (*rows, error) {
	q, musts := r.rowsOf(r.view.Syntax)
	for _, name := range slices.Sorted(maps.Keys(musts)) {
		violations, err := r.run(ctx, musts[name])
		if err != nil {
			return nil, err
		}
		if violations.drop(); violations.n > 0 {
			return nil, fmt.Errorf("%d rows violate the constraint %s, so the view keeps its old rows", violations.n, name)
		}
	}
	return r.run(ctx, q)
}

// run computes a query. The other views of the file are read from the lake, as their job has left them.
func (r *refresh) run(ctx context.Context, q *syntax.Query) (*rows, error) {
	script := newFragment(r.info.Definition, "")
	printed, err := r.print(q, ducksql.Replay{SkipBadRows: r.dropsBadRows()}, func(x syntax.Table) (rows *ducksql.Table, err error) {
		for _, t := range slices.Backward(r.Tables) {
			if t.Syntax == nil || !names(x, t.Name) {
				continue
			}
			if err = plainly(script, x); err == nil && r.inputs[t.Name] == nil {
				r.inputs[t.Name], err = r.s.loader.current(ctx, t, r.dropsBadRows())
			}
			return r.inputs[t.Name], err
		}
		return r.s.printable(ctx, script, x)
	})
	if err != nil {
		return nil, script.locatedOnce(err)
	}
	text, err := r.s.preparePrinted(ctx, printed, "")
	if err == nil {
		err = r.s.distinct(ctx, text)
	}
	if err != nil {
		return nil, err
	}
	rows, err := r.s.written(ctx, text)
	return rows, evaluatorsError(err)
}
