package sql

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/syntax"
)

// change runs the statements that are a call of deltalake's each.
func (s *Session) change(ctx context.Context, p *parser, out Output) error {
	verb := strings.ToLower(p.toks[0].text)
	if verb == "restore" {
		p.is("table")
	}
	name, t, err := s.target(ctx, p, catalog.Modify)
	if err != nil {
		return err
	}
	var m *deltalake.Metrics
	switch verb {
	case "truncate":
		if err = p.end(); err == nil {
			m, err = t.Delete(ctx, nil)
		}
	case "optimize":
		m, err = s.optimize(ctx, p, name, t)
	case "restore":
		m, err = s.restore(ctx, p, t)
	case "vacuum":
		return vacuum(ctx, p, t, name, out)
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	return out.Done(told(name, m), m.RowsInserted+m.RowsUpdated+m.RowsDeleted)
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

// condition reads an expression up to the end or some words, and returns it with the text that it was parsed from.
func (p *parser) condition(words ...string) (e syntax.Expr, src string, err error) {
	if src, err = p.some("a condition", words...); err == nil {
		e, err = syntax.ParseExpr(src, syntax.DuckDB)
	}
	return e, src, err
}

func (s *Session) optimize(ctx context.Context, p *parser, name string, t *deltalake.Table) (_ *deltalake.Metrics, err error) {
	var o deltalake.OptimizeOptions
	if p.is("where") {
		where, src, err := p.condition("zorder")
		if err == nil {
			o.Where, err = s.partitionFilter(ctx, name, t, src, where)
		}
		if err != nil {
			return nil, err
		}
	}
	if p.is("zorder by") {
		o.ZOrder, err = p.names("a column")
	}
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return nil, err
	}
	return t.Optimize(ctx, o)
}

func (s *Session) restore(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Metrics, error) {
	if err := p.need("to"); err != nil {
		return nil, err
	}
	at, err := p.at()
	if err == nil && at == "" {
		err = p.fault("VERSION AS OF or TIMESTAMP AS OF")
	}
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return nil, err
	}
	n, err := strconv.ParseInt(at[1:], 10, 64)
	if err != nil {
		return nil, err
	}
	if at[0] == 't' {
		snap, err := t.AtTime(ctx, time.UnixMicro(n))
		if err != nil {
			return nil, err
		}
		n = snap.Version()
	}
	return t.Restore(ctx, n)
}

func vacuum(ctx context.Context, p *parser, t *deltalake.Table, name string, out Output) error {
	var o deltalake.VacuumOptions
	if p.is("retain") {
		hours, err := strconv.ParseFloat(p.take().text, 64)
		if err != nil || !p.is("hours") {
			return errors.New("VACUUM keeps files for a while: write RETAIN 168 HOURS")
		}
		o.Retention, o.None = time.Duration(hours*float64(time.Hour)), hours == 0
	}
	o.DryRun = p.is("dry run")
	if err := p.end(); err != nil {
		return err
	}
	r, err := t.Vacuum(ctx, o)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	what := "deleted"
	if o.DryRun {
		what = "to be deleted"
	}
	return out.Done(fmt.Sprintf("%s: %d files %s", name, len(r.Files), what), 0)
}
