package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
)

// change runs the statements that are a call of deltalake's each.
func (s *Session) change(ctx context.Context, p *parser, out Output) error {
	verb := strings.ToLower(p.toks[0].text)
	if verb == "restore" {
		p.is("table")
	}
	need := []catalog.Right{catalog.Modify}
	if verb == "delete" || verb == "update" { // which look for rows
		need = append(need, catalog.Select)
	}
	name, t, err := s.target(ctx, p, need...)
	if err != nil {
		return err
	}
	var m *deltalake.Metrics
	switch verb {
	case "delete", "update":
		path := strings.Split(name, ".")
		m, err = s.changeRows(ctx, p, t, verb, [][]string{path, path[len(path)-1:]})
	case "truncate":
		if err = p.end(); err == nil {
			m, err = t.Delete(ctx, nil)
		}
	case "optimize":
		m, err = s.optimize(ctx, p, t)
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

// where reads an optional condition up to the end or some words.
func (s *Session) where(p *parser, words ...string) (*deltalake.Expr, error) {
	if !p.is("where") {
		return nil, nil
	}
	return s.needed(p, words...)
}

// needed reads a condition up to the end or some words.
func (s *Session) needed(p *parser, words ...string) (*deltalake.Expr, error) {
	text, err := p.some("a condition", words...)
	if err != nil {
		return nil, err
	}
	return s.condition(text)
}

// valued reads the value of a column up to the end or some words.
func (s *Session) valued(p *parser, column string, words ...string) (*deltalake.Expr, error) {
	text, err := p.some("a value for "+column, words...)
	if err != nil {
		return nil, err
	}
	return s.value(text)
}

func (s *Session) changeRows(ctx context.Context, p *parser, t *deltalake.Table, verb string, names [][]string) (*deltalake.Metrics, error) {
	if p.is("as"); !p.peek().is("set") && !p.peek().is("where") && p.peek().kind != end {
		alias, err := p.name("an alias")
		if err != nil {
			return nil, err
		}
		names = [][]string{{alias}}
	}
	s.rows = changing{names, "", t.Latest().Schema(), s.casts(ctx), s.elements(ctx)}
	defer func() { s.rows = changing{} }()
	if verb == "delete" {
		where, err := s.where(p)
		if err == nil {
			err = p.end()
		}
		if err != nil {
			return nil, err
		}
		return t.Delete(ctx, where)
	}
	if err := p.need("set"); err != nil {
		return nil, err
	}
	set, err := s.assignments(p, "where")
	if err != nil {
		return nil, err
	}
	where, err := s.where(p)
	if err != nil {
		return nil, err
	}
	return t.Update(ctx, set, where)
}

// assignments reads a = e, b = f up to some words.
func (s *Session) assignments(p *parser, words ...string) (map[string]*deltalake.Expr, error) {
	set := map[string]*deltalake.Expr{}
	for {
		name, err := s.rows.assigned(p)
		if err != nil {
			return nil, err
		}
		if err := p.need("="); err != nil {
			return nil, err
		}
		for have := range set {
			if strings.EqualFold(have, name) {
				return nil, twice(name)
			}
		}
		if s.rows.as == "" { // a MERGE may add columns
			if _, err := (&target{fields: s.rows.schema.Fields}).field(name); err != nil {
				return nil, err
			}
		}
		if set[name], err = s.valued(p, name, append(words, ",")...); err != nil {
			return nil, err
		}
		if !p.is(",") {
			return set, nil
		}
	}
}

func (s *Session) optimize(ctx context.Context, p *parser, t *deltalake.Table) (*deltalake.Metrics, error) {
	where, err := s.where(p, "zorder")
	o := deltalake.OptimizeOptions{Where: where}
	if err == nil && p.is("zorder by") {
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

// merge is MERGE INTO. The source is DuckDB's, all other expressions are deltalake's.
func (s *Session) merge(ctx context.Context, p *parser, out Output) error {
	name, t, err := s.target(ctx, p, catalog.Select, catalog.Modify)
	if err != nil {
		return err
	}
	m := deltalake.Merge{EvolveSchema: p.toks[1].is("with"), TargetAlias: name[strings.LastIndexByte(name, '.')+1:]}
	if p.is("as"); !p.peek().is("using") {
		if m.TargetAlias, err = p.name("an alias"); err != nil {
			return err
		}
	}
	if err := p.need("using"); err != nil {
		return err
	}
	schema := t.Latest().Schema()
	s.rows = changing{[][]string{strings.Split(name, ".")}, backticks(m.TargetAlias) + ".", schema, s.casts(ctx), s.elements(ctx)}
	defer func() { s.rows = changing{} }()
	q, err := s.sourceQuery(ctx, p, &m)
	if err != nil {
		return err
	}
	if err := p.need("on"); err != nil {
		return err
	}
	if m.On, err = s.needed(p, "when"); err != nil {
		return err
	}
	src, err := s.mergeSource(ctx, q, &m, schema)
	if err != nil {
		return err
	}
	defer src.drop()
	m.Source, m.Options = src.all, s.writing(t)
	for p.is("when") {
		c, err := s.clause(p)
		if err == nil && c.Set == nil && (c.Action == deltalake.MatchedUpdate || c.Action == deltalake.NotMatchedInsert) {
			if !m.EvolveSchema {
				err = complete(schema, src.names, c.Action == deltalake.NotMatchedInsert)
			} else if !src.alike {
				m.Adds = src.added(schema)
			}
			if err == nil && !src.alike {
				c.Set, err = s.each(src.names, cmp.Or(m.SourceAlias, "source"))
			}
		}
		if err != nil {
			return err
		}
		m.Clauses = append(m.Clauses, c)
	}
	if err := p.end(); err != nil {
		return err
	}
	res, err := t.Merge(ctx, m)
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	return out.Done(told(name, res), res.RowsInserted+res.RowsUpdated+res.RowsDeleted)
}

// each is what * stands for: each column gets the source's.
func (s *Session) each(names []string, alias string) (set map[string]*deltalake.Expr, err error) {
	set = map[string]*deltalake.Expr{}
	for _, name := range names {
		if set[name], err = s.value(ident(alias) + "." + ident(name)); err != nil {
			return nil, err
		}
	}
	return set, nil
}

// complete refuses a source for UPDATE SET * or INSERT * that has other columns than the table, but for
// those whose values the table knows.
func complete(schema *deltalake.Schema, have []string, insert bool) error {
	for _, f := range schema.Fields {
		known := f.Metadata["delta.generationExpression"] != nil || f.Metadata["delta.identity.start"] != nil || insert && f.Metadata["CURRENT_DEFAULT"] != nil
		if !known && !slices.ContainsFunc(have, func(name string) bool { return strings.EqualFold(name, f.Name) }) {
			return fmt.Errorf("the source has no column %s: * stands for all of the table, so list those that it has, as in UPDATE SET a = s.a or INSERT (a) VALUES (s.a)", f.Name)
		}
	}
	for _, name := range have {
		if schema.Index(name) < 0 {
			return fmt.Errorf("the table has no column %s: MERGE WITH SCHEMA EVOLUTION INTO adds it, SELECT * EXCLUDE (%s) in USING leaves it out", name, name)
		}
	}
	return nil
}

// clause reads a WHEN of a merge.
func (s *Session) clause(p *parser) (c deltalake.MergeClause, err error) {
	not := p.is("not")
	if err := p.need("matched"); err != nil {
		return c, err
	}
	lost := not && p.is("by source")
	p.is("by target")
	if p.is("and") {
		if c.If, err = s.needed(p, "then"); err != nil {
			return c, err
		}
	}
	if err := p.need("then"); err != nil {
		return c, err
	}
	switch {
	case p.is("delete") && (!not || lost):
		c.Action = deltalake.MatchedDelete
		if lost {
			c.Action = deltalake.NotMatchedBySourceDelete
		}
		return c, nil
	case p.is("update set") && (!not || lost):
		c.Action = deltalake.MatchedUpdate
		if lost {
			c.Action = deltalake.NotMatchedBySourceUpdate
		}
		if p.is("*") {
			return c, nil
		}
		c.Set, err = s.assignments(p, "when")
		return c, err
	case p.is("insert") && not && !lost:
		c.Action = deltalake.NotMatchedInsert
		if p.is("*") {
			return c, nil
		}
		c.Set, err = s.inserted(p)
		return c, err
	}
	return c, p.fault("UPDATE SET, DELETE or INSERT, as the WHEN allows,")
}

// inserted reads (a, b) VALUES (e, f).
func (s *Session) inserted(p *parser) (map[string]*deltalake.Expr, error) {
	names, err := p.names("a column")
	if err == nil {
		err = p.need("values")
	}
	if err == nil {
		err = p.need("(")
	}
	if err != nil {
		return nil, err
	}
	set := map[string]*deltalake.Expr{}
	for i, name := range names {
		if i > 0 {
			if err := p.need(","); err != nil {
				return nil, fmt.Errorf("%w: there are %d columns", err, len(names))
			}
		}
		if set[name], err = s.valued(p, name, ",", ")"); err != nil {
			return nil, err
		}
	}
	return set, p.need(")")
}
