package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/syntax"
)

var (
	tableColumns   = []Column{{"table", "VARCHAR"}}
	historyColumns = []Column{{"version", "BIGINT"}, {"timestamp", "TIMESTAMPTZ"}, {"operation", "VARCHAR"}, {"operationParameters", "VARCHAR"}, {"operationMetrics", "VARCHAR"}, {"writer", "VARCHAR"}}
)

// run runs one statement.
func (s *Session) run(ctx context.Context, p *parser, out Output) error {
	if t := p.toks[0]; t.is("set") || t.is("reset") || t.is("pragma") {
		text := strings.ToLower(p.src)
		s.wide = s.wide || strings.Contains(text, "zone") || strings.Contains(text, "collation")
	}
	if s.zone = ""; s.wide {
		if err := s.conn.QueryRowContext(ctx, "SELECT current_setting('TimeZone')").Scan(&s.zone); err != nil {
			return err
		}
		if slices.Contains([]string{"utc", "etc/utc"}, strings.ToLower(s.zone)) {
			s.zone = ""
		}
	}
	for _, a := range aside {
		if p.is(a.words) {
			return errors.New(a.cure)
		}
	}
	if s.transaction {
		s.lake.guard.verb = strings.ToUpper(p.toks[0].text)
		defer func() { s.lake.guard.verb = "" }()
	}
	switch last := len(p.toks) - 1; {
	case p.bounds():
		return s.transact(ctx, p, out)
	case p.is("show partitions"):
		return s.showPartitions(ctx, p, out)
	case p.is("show columns"):
		return s.showColumns(ctx, p, out)
	case p.is("refresh table"), p.is("analyze table"):
		return s.fresh(ctx, p, out)
	case p.onDatabase("describe"), p.onDatabase("desc"):
		return s.describeDatabase(ctx, p, out)
	case p.is("show tables"):
		return s.showTables(ctx, p, out)
	case p.is("show statements"):
		q, err := s.prepareText(ctx, "SELECT * FROM information_schema.statements LIMIT 100")
		if err == nil {
			err = p.end()
		}
		if err != nil {
			return err
		}
		return s.answer(ctx, q, out)
	case p.is("show databases"), p.is("show schemas"), p.is("show namespaces"):
		return s.showDatabases(ctx, p, out)
	case p.onDatabase("create"):
		return s.createDatabase(ctx, p, out)
	case p.onDatabase("drop"):
		return s.dropDatabase(ctx, p, out)
	case p.onDatabase("alter"):
		return s.alterDatabase(ctx, p, out)
	case p.is("show grants"):
		return s.showGrants(ctx, p, out)
	case p.peek().is("grant"), p.peek().is("revoke"):
		return s.grant(ctx, p, out)
	case p.is("use"):
		return s.use(ctx, p, out)
	case p.is("cancel"):
		return s.cancel(ctx, p, out)
	case p.is("explain analyze select"), p.is("explain analyze with"), p.is("explain analyze from"), p.is("explain select"), p.is("explain with"), p.is("explain from"):
		p.i--
		return s.plan(ctx, p, out)
	case p.is("describe history"):
		return s.history(ctx, p, out)
	case p.is("describe information_schema ."):
		q, err := s.prepareText(ctx, "DESCRIBE SELECT * FROM information_schema."+p.until())
		if err != nil {
			return err
		}
		return s.answer(ctx, q, out)
	case p.is("create table"), p.is("create or replace table"):
		return s.retried(ctx, p, out, s.create)
	case p.is("insert into"), p.is("insert overwrite"):
		return s.retried(ctx, p, out, s.insert)
	case p.is("optimize"), p.is("vacuum"), p.is("restore"), p.is("truncate table"):
		return s.change(ctx, p, out)
	case p.is("drop table"):
		return s.drop(ctx, p, out)
	case p.changesRows():
		return s.parseChange(ctx, p, out)
	case p.is("create view"), p.is("create or replace view"):
		return s.createView(ctx, p, out)
	case p.is("drop view"):
		return s.dropView(ctx, p, out)
	case p.is("show views"):
		return s.showViews(ctx, p, out)
	case p.is("show tblproperties"):
		return s.showProperties(ctx, p, out)
	case p.is("describe extended"), p.is("describe table extended"), p.is("describe formatted"), p.is("desc extended"), p.is("desc formatted"):
		return s.describeExtended(ctx, p, out)
	case p.is("show create table"), p.is("show create view"):
		return s.showCreate(ctx, p, out)
	case p.is("alter view"):
		return s.alterView(ctx, p, out)
	case p.is("alter"):
		return s.alter(ctx, p, out)
	case p.is("prepare"), p.is("execute"), p.is("deallocate"):
		return errors.New("PREPARE is for drivers, which do it by PostgreSQL's protocol: here a statement says :day, and --param day=2026-01-31 its value")
	case p.is("install"), p.is("load"), p.is("attach"):
		return fmt.Errorf("weir sql has no %s: weir table changes, exports and maintains tables", strings.ToUpper(p.toks[0].text))
	case s.opts.Confined && p.is("copy"):
		return errors.New("this server writes no files: COPY (query) TO STDOUT answers with lines, weir sql COPY writes files")
	case p.copiesIn():
		return errors.New("COPY … FROM fills tables of the session alone: INSERT INTO silver.orders SELECT * FROM 'new.csv' writes to one of the lake")
	case p.temporary():
		return s.alone(ctx, p, out)
	default:
		q, err := s.prepare(ctx, p, 0, last)
		if err != nil {
			return err
		}
		if s.opts.Parquet != nil {
			return s.sendParquet(ctx, q, out)
		}
		return s.answer(ctx, q, s.describing(ctx, p, out))
	}
}

// changesRows tells whether the statement is an UPDATE, DELETE or MERGE, perhaps after a WITH.
func (p *parser) changesRows() bool {
	verb := func(t token) bool { return t.is("update") || t.is("delete") || t.is("merge") }
	depth := 0
	for i, t := range p.toks {
		switch {
		case i == 0 && !t.is("with"):
			return verb(t)
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case depth == 0 && i > 0 && p.toks[i-1].is(")") && !t.is(",") && !t.is("as"):
			return verb(t)
		}
	}
	return false
}

// parseChange runs an UPDATE, DELETE or MERGE.
func (s *Session) parseChange(ctx context.Context, p *parser, out Output) error {
	src := p.src[p.toks[0].from:p.toks[len(p.toks)-1].from]
	st, err := syntax.Parse(src, syntax.DuckDB)
	if err != nil {
		return err
	}
	return s.changeRows(ctx, src, st, out)
}

// targetNamed is target for a name of the tree.
func (s *Session) targetNamed(ctx context.Context, verb string, table syntax.Name, need ...catalog.Right) (string, *deltalake.Table, error) {
	src := verb + " " + syntax.Print(&syntax.Column{Name: table}, syntax.DuckDB)
	return s.target(ctx, &parser{src: src, toks: split(src)[0], i: 1, within: s.within}, need...)
}

// alone runs a statement of the session alone.
func (s *Session) alone(ctx context.Context, p *parser, out Output) error {
	err := s.spell(ctx, p)
	var q query
	if err == nil {
		q, err = s.prepare(ctx, p, 0, len(p.toks)-1)
	}
	if err == nil {
		err = s.exec(ctx, query{text: q.text})
	}
	if err != nil {
		return err
	}
	if name := p.reader(); name != "" {
		s.kept[name] = s.shown
	}
	return out.Done("done", 0)
}

// copiesIn tells whether the statement is a COPY from a file into a table of a database.
func (p *parser) copiesIn() bool {
	defer func(i int) { p.i = i }(p.i)
	if !p.is("copy") || p.peek().is("(") {
		return false
	}
	path, err := p.path()
	if err != nil || len(path) < 2 || strings.EqualFold(path[0], "temp") {
		return false
	}
	if p.peek().is("(") {
		_, err = p.group()
	}
	return err == nil && p.is("from")
}

// temporary tells whether the statement is one of the session alone.
func (p *parser) temporary() bool {
	defer func(i int) { p.i = i }(p.i)
	if p.is("set") || p.is("reset") {
		return true
	}
	if !p.is("create") && !p.is("drop macro") {
		return false
	}
	p.is("or replace")
	return p.toks[0].is("drop") || p.is("temp") || p.is("temporary") || p.is("macro")
}

// reader returns the name, in small letters, of the view or macro that the statement makes: it reads the newest
// version of a table each time.
func (p *parser) reader() string {
	i := slices.IndexFunc(p.toks, func(t token) bool { return t.is("view") || t.is("macro") || t.is("function") })
	if i < 0 || !p.toks[0].is("create") {
		return ""
	}
	defer func(i int) { p.i = i }(p.i)
	p.i = i + 1
	p.is("if not exists")
	return strings.ToLower(p.peek().text)
}

// showTables lists the lake's tables, views among them.
func (s *Session) showTables(ctx context.Context, p *parser, out Output) error {
	return s.showNames(ctx, p, out, func(string) (bool, error) { return true, nil })
}

// showNames lists the names of the lake that are wanted.
func (s *Session) showNames(ctx context.Context, p *parser, out Output, wanted func(name string) (bool, error)) error {
	var path []string
	var err error
	if p.is("in") || p.is("from") {
		path, err = p.path()
	}
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return err
	}
	names, err := s.lake.listIn(ctx, strings.Join(path, "."))
	if err != nil {
		return err
	}
	if err := out.Columns(tableColumns); err != nil {
		return err
	}
	for _, n := range names {
		ok, err := wanted(n)
		if err == nil && ok {
			err = out.Row([]any{n})
		}
		if err != nil {
			return err
		}
	}
	return out.End()
}

// history is DESCRIBE HISTORY name [LIMIT n]: the versions of a table, newest first.
func (s *Session) history(ctx context.Context, p *parser, out Output) error {
	_, t, err := s.target(ctx, p, catalog.Select)
	most := 0
	if err == nil && p.is("limit") {
		if most, err = strconv.Atoi(p.value(p.take(), number).text); err != nil || most < 1 {
			return p.amiss("a number of versions")
		}
	}
	if err == nil {
		err = p.end()
	}
	if err != nil {
		return err
	}
	all, err := t.History(ctx, most)
	if err != nil {
		return err
	}
	if err := out.Columns(historyColumns); err != nil {
		return err
	}
	for _, h := range all {
		if err := out.Row([]any{h.Version, h.Time, h.Info.Operation, plain(h.Info.OperationParameters), plain(h.Info.OperationMetrics), catalog.Writer(&h)}); err != nil {
			return err
		}
	}
	return out.End()
}

// target opens the table that a statement names next, for what needs some rights.
func (s *Session) target(ctx context.Context, p *parser, need ...catalog.Right) (name string, t *deltalake.Table, err error) {
	if slices.Contains(need, catalog.Modify) {
		if err := s.notTemporary(ctx, p); err != nil {
			return "", nil, err
		}
	}
	path, err := p.table()
	if err != nil {
		return "", nil, err
	}
	if err := s.lake.may(ctx, path, need...); err != nil {
		return "", nil, err
	}
	t, err = s.existing(ctx, path)
	return strings.Join(path, "."), t, err
}
