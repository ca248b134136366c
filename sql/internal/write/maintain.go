package write

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/weirstream/weir/catalog"
	viewdriver "github.com/weirstream/weir/connectors/view/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// maintain runs a statement that is one call of deltalake's on a table.
func (w *Writer) maintain(
	ctx context.Context, f *stmt.Fragment, table syntax.Name, out result.Output,
	call func(name string, t *deltalake.Table) (*deltalake.Metrics, error),
) error {
	name, t, err := w.session.Target(ctx, f, table, catalog.Modify)
	if err != nil {
		return err
	}
	m, err := call(name, t)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, w.lake.Censor(ctx, f.Table(table), err))
	}
	result.SendReport(out, result.Report{Table: t.Latest(), Metrics: m})
	return out.Done(told(name, m), m.RowsInserted+m.RowsUpdated+m.RowsDeleted)
}

// Truncate is TRUNCATE TABLE.
func (w *Writer) Truncate(ctx context.Context, f *stmt.Fragment, n *syntax.Truncate, out result.Output) error {
	if n.Partition != nil {
		return f.ErrorAt(n.Partition[0].Span, "TRUNCATE empties a whole Delta table: use DELETE with WHERE")
	}
	return w.maintain(ctx, f, n.Table, out,
		func(_ string, t *deltalake.Table) (*deltalake.Metrics, error) { return t.Delete(ctx, nil) })
}

// Optimize is OPTIMIZE.
func (w *Writer) Optimize(ctx context.Context, f *stmt.Fragment, n *syntax.Optimize, out result.Output) error {
	if err := w.lake.MayTestRows(ctx, f.Table(n.Table)); err != nil {
		return err
	}
	return w.maintain(ctx, f, n.Table, out, func(name string, t *deltalake.Table) (_ *deltalake.Metrics, err error) {
		o := deltalake.OptimizeOptions{ZOrder: syntax.Names(n.ZOrder), Full: n.Full}
		if o.Where, err = w.partitionFilter(ctx, f, name, t, n.Where); err != nil {
			return nil, err
		}
		return t.Optimize(ctx, o)
	})
}

// Reorg is REORG TABLE.
func (w *Writer) Reorg(ctx context.Context, f *stmt.Fragment, n *syntax.Reorg, out result.Output) error {
	if err := w.lake.MayTestRows(ctx, f.Table(n.Table)); err != nil {
		return err
	}
	return w.maintain(ctx, f, n.Table, out, func(name string, t *deltalake.Table) (*deltalake.Metrics, error) {
		where, err := w.partitionFilter(ctx, f, name, t, n.Where)
		if err != nil {
			return nil, err
		}
		if !t.Latest().Protocol().IsView() {
			return t.Purge(ctx, where)
		}
		if err := w.lake.MayChangeNow(); err != nil {
			return nil, err
		}
		return viewdriver.Purge(ctx, t.Store(), where)
	})
}

// Manifest is GENERATE symlink_format_manifest.
func (w *Writer) Manifest(ctx context.Context, f *stmt.Fragment, n *syntax.GenerateManifest, out result.Output) error {
	name, t, err := w.session.Target(ctx, f, n.Table, catalog.Modify)
	if err := cmp.Or(err, w.lake.MayChangeNow()); err != nil {
		return err
	}
	root, err := w.lake.TableURI(ctx, f.Table(n.Table))
	if err == nil {
		err = t.Latest().WriteManifest(ctx, root)
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	return out.Done(fmt.Sprintf("the manifest of %s lists version %d", name, t.Latest().Version()), 0)
}

// Restore is RESTORE TABLE.
func (w *Writer) Restore(ctx context.Context, f *stmt.Fragment, n *syntax.Restore, out result.Output) error {
	return w.maintain(ctx, f, n.Table, out, func(_ string, t *deltalake.Table) (*deltalake.Metrics, error) {
		at, err := f.Version(n.To)
		if err != nil {
			return nil, err
		}
		version, err := strconv.ParseInt(at[1:], 10, 64)
		if err != nil {
			return nil, err
		}
		if at[0] == 't' {
			snap, err := t.AtTime(ctx, time.UnixMicro(version))
			if err != nil {
				return nil, err
			}
			version = snap.Version()
		}
		return t.Restore(ctx, version)
	})
}

// mostHours is the longest retention that a time.Duration holds, in round figures.
const mostHours = 2_500_000

// Vacuum is VACUUM.
func (w *Writer) Vacuum(ctx context.Context, f *stmt.Fragment, n *syntax.Vacuum, out result.Output) error {
	if err := w.lake.MayTestRows(ctx, f.Table(n.Table)); err != nil {
		return err
	}
	name, t, err := w.session.Target(ctx, f, n.Table, catalog.Modify)
	if err != nil {
		return err
	}
	o := deltalake.VacuumOptions{DryRun: n.DryRun, Lite: n.Lite,
		Force: w.settings.Is(sparksql.RetentionCheckSetting, "false")}
	if n.Hours != nil {
		const what = "a number of hours, as in RETAIN 168 HOURS"
		text, err := f.Constant(n.Hours, what, syntax.Number, syntax.String)
		if err != nil {
			return err
		}
		hours, err := strconv.ParseFloat(text, 64)
		if err != nil || !(hours >= 0) {
			return f.Expected(what, n.Hours)
		}
		o.Retention, o.None = time.Duration(min(hours, mostHours)*float64(time.Hour)), hours == 0
	}
	r, err := t.Vacuum(ctx, o)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	result.SendReport(out, result.Report{Files: r.Files})
	what := "deleted"
	if o.DryRun {
		what = "to be deleted"
	}
	return out.Done(fmt.Sprintf("%s: %d files %s", name, len(r.Files), what), 0)
}

// told says what a change did.
func told(name string, m *deltalake.Metrics) string {
	if !m.Committed {
		return fmt.Sprintf("%s stays at version %d: there was nothing to do", name, m.Version)
	}
	text := fmt.Sprintf("%s is at version %d", name, m.Version)
	for _, part := range []struct {
		n    int64
		what string
	}{{m.RowsInserted, "inserted"}, {m.RowsUpdated, "updated"}, {m.RowsDeleted, "deleted"}} {
		if part.n > 0 {
			text += fmt.Sprintf(", %d rows %s", part.n, part.what)
		}
	}
	return text
}
