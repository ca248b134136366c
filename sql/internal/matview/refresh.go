package matview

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
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A refresh recomputes a view that has a schedule.
type refresh struct {
	m    *Refresher
	path []string
	name string
	info view.Info
	*Definition

	table  *deltalake.Table // that may write the view; nil if it does not exist yet
	store  deltalake.Store
	inputs map[string]*ducksql.Table
}

// Refresh is REFRESH MATERIALIZED VIEW.
func (m *Refresher) Refresh(ctx context.Context, f *stmt.Fragment, n *syntax.RefreshView, out result.Output) error {
	r := &refresh{m: m, path: f.Table(n.View), inputs: map[string]*ducksql.Table{}}
	r.name = strings.Join(r.path, ".")
	if err := r.open(ctx, n); err != nil {
		return err
	}
	rows, err := r.compute(ctx)
	if err != nil {
		return fmt.Errorf("view %s: %w", r.name, err)
	}
	defer rows.Drop()
	v := r.View.Syntax
	o := deltalake.CreateOptions{Schema: rows.Schema, PartitionColumns: syntax.Names(v.PartitionBy),
		Properties: map[string]string{}, Table: TableOptions}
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
		if err := m.lake.Replace(ctx, r.table, o, rows.All); err != nil {
			return fmt.Errorf("table %s: %w", name, err)
		}
		done := fmt.Sprintf("%s is at version %d", name, r.table.Latest().Version())
		if exposed := o.Properties[viewscript.ExposedProperty]; exposed != "" {
			done += "; " + viewscript.Advice(name, exposed)
		}
		return out.Done(done, 0)
	}
	t, err := deltalake.CreateFrom(ctx, r.store, o, rows.All, deltalake.WriteOptions{TimeZone: time.UTC})
	if err != nil {
		return fmt.Errorf("view %s: %w", r.name, err)
	}
	return out.Done(fmt.Sprintf("%s is at version %d", r.name, t.Latest().Version()), 0)
}

// properties returns the table properties that describe the view. They have no credentials.
func (r *refresh) properties() map[string]string {
	info := r.info
	if r.View.Script != r.View.Definition {
		info.Definition = r.View.Definition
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

// TableOptions allow writes to the table of a materialized view.
var TableOptions = deltalake.TableOptions{Engine: "weir-sql", MaintainsView: true}

// open finds the view and its definition. A statement with a definition creates or changes the view of its job.
func (r *refresh) open(ctx context.Context, n *syntax.RefreshView) error {
	need := catalog.Modify
	if n.Definition != nil {
		need = catalog.Create
	}
	at, err := r.m.lake.Location(ctx, r.path)
	if err == nil {
		err = r.m.lake.May(ctx, r.path, need)
	}
	if err == nil {
		r.store, err = urlstore.Open(ctx, at)
	}
	if err != nil {
		return err
	}
	switch t, err := r.m.lake.Open(ctx, r.path); {
	case errors.Is(err, deltalake.ErrNotFound) && n.Definition == nil:
		return r.m.lake.Unknown(r.name)
	case errors.Is(err, deltalake.ErrNotFound):
		if err := r.m.lake.ResetGrants(ctx, r.path); err != nil {
			return err
		}
	case err != nil:
		return err
	default:
		if r.info, err = lake.MaterializedInfo(r.name, t.Latest()); err != nil {
			return err
		}
		if r.table, err = deltalake.Open(ctx, t.Store(), TableOptions); err != nil {
			return err
		}
	}
	if n.Definition != nil {
		if r.table != nil && r.info.Owner != n.Job.Value {
			return fmt.Errorf("the view %s belongs to the job %s: drop it first, or give this one another name", r.name, r.info.Owner)
		}
		r.info = view.Info{Owner: n.Job.Value, Definition: n.Definition.Value}
	}
	if r.Definition, err = r.m.session.Definition(r.m.lake.ForJobs(ctx), r.name, r.info.Definition); err != nil {
		return err
	}
	if r.View.Syntax.Schedule == nil {
		return fmt.Errorf("the job %s updates %s at each checkpoint: only a view with a SCHEDULE is refreshed", r.info.Owner, r.name)
	}
	return nil
}

// compute returns the rows of the view.
func (r *refresh) compute(ctx context.Context) (*duck.Rows, error) {
	q, musts := r.RowsOf(r.View.Syntax)
	for _, name := range slices.Sorted(maps.Keys(musts)) {
		violations, err := r.run(ctx, musts[name])
		if err != nil {
			return nil, err
		}
		if violations.Drop(); violations.N > 0 {
			return nil, fmt.Errorf("%d rows violate the constraint %s, so the view keeps its old rows", violations.N, name)
		}
	}
	return r.run(ctx, q)
}

// run computes a query. The other views of the file are read from the lake, as their job has left them.
func (r *refresh) run(ctx context.Context, q *syntax.Query) (*duck.Rows, error) {
	script := stmt.New(r.info.Definition, "")
	printed, err := r.Print(q, ducksql.Replay{SkipBadRows: r.dropsBadRows()},
		func(x syntax.Table) (rows *ducksql.Table, err error) {
			for _, t := range slices.Backward(r.Tables) {
				if t.Syntax == nil || !NamesTable(x, t.Name) {
					continue
				}
				if err = stmt.CheckNoHints(script, x); err == nil && r.inputs[t.Name] == nil {
					r.inputs[t.Name], err = r.m.loader.Current(ctx, t, r.dropsBadRows())
				}
				return r.inputs[t.Name], err
			}
			return r.m.session.Printable(ctx, script, x)
		})
	if err != nil {
		return nil, script.LocatedOnce(err)
	}
	text, err := r.m.session.PreparePrinted(ctx, printed)
	if err == nil {
		err = r.m.db.CheckDistinct(ctx, text)
	}
	if err != nil {
		return nil, err
	}
	if casts := r.keptTypes(printed.Columns); casts != nil {
		text.Text = fmt.Sprintf("SELECT * REPLACE (%s) FROM (%s\n)", strings.Join(casts, ", "), text.Text)
	}
	rows, err := r.m.db.Spool(ctx, text)
	return rows, duck.CleanError(err)
}

// keptTypes returns the casts by which an unchanged view keeps a BIGINT column that its query now gives fewer bits, as
// it does a rank. The readers of its table would stop at another type.
func (r *refresh) keptTypes(columns []column.Field) (casts []string) {
	if r.table == nil {
		return nil
	}
	s := r.table.Latest()
	was, _ := view.Describe(s.Protocol(), s.Metadata())
	for _, f := range columns {
		i, narrow := s.Schema().Index(f.Name), f.Type.Kind == column.KindInteger || f.Type.Kind == column.KindByte
		if narrow && i >= 0 && s.Schema().Fields[i].Type.Kind == column.KindLong &&
			migrate.SameQuery(was.Definition, viewscript.Redact(r.View.Definition)) {
			casts = append(casts, fmt.Sprintf("CAST(%s AS BIGINT) AS %[1]s", sqltext.Ident(f.Name)))
		}
	}
	return casts
}
