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
	"github.com/weirstream/weir/internal/syntax"
)

var (
	tableColumns   = []Column{{"table", "VARCHAR"}}
	historyColumns = []Column{{"version", "BIGINT"}, {"timestamp", "TIMESTAMPTZ"}, {"operation", "VARCHAR"}, {"operationParameters", "VARCHAR"}, {"operationMetrics", "VARCHAR"}, {"writer", "VARCHAR"}}
)

// run parses and runs one statement.
func (s *Session) run(ctx context.Context, f *fragment, out Output) error {
	statement, err := f.parse()
	if err != nil {
		if n := f.declaration(); n != nil {
			return s.declared.declare(ctx, f, n, "spark", out)
		}
		return err
	}
	if n, ok := statement.(*syntax.Local); ok && n.Kind == "" {
		text := strings.ToLower(n.Text)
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
	return s.python.run(ctx, f, statement, out)
}

func (s *Session) dispatch(ctx context.Context, f *fragment, statement syntax.Statement, out Output) error {
	if done, err := s.lake.tx.intercept(ctx, f, statement, out); done || err != nil {
		return err
	}
	if done, err := runOnHive(ctx, s, f, statement, out); done {
		return err
	}
	ctx = deltalake.WithUserMetadata(ctx, s.settings[userMetadataSetting])
	switch n := statement.(type) {
	case *syntax.Query, *syntax.Raw:
		return s.pass(ctx, f, n, out)
	case *syntax.Insert:
		return s.settings.idempotent(ctx, func(ctx context.Context) error {
			return s.retry(statementTries, func() error { return s.insert(ctx, f, n, out) })
		})
	case *syntax.Update, *syntax.Delete, *syntax.Merge:
		return s.settings.idempotent(ctx, func(ctx context.Context) error { return s.changeRows(ctx, f, n, out) })
	case *syntax.CopyInto:
		return s.copyInto(ctx, f, n, out)
	case *syntax.Clone:
		return s.retry(statementTries, func() error { return s.clone(ctx, f, n, out) })
	case *syntax.Convert:
		return s.convert(ctx, f, n, out)
	case *syntax.Reorg:
		return s.reorg(ctx, f, n, out)
	case *syntax.GenerateManifest:
		return s.manifest(ctx, f, n, out)
	case *syntax.Truncate:
		return s.truncate(ctx, f, n, out)
	case *syntax.Optimize:
		return s.optimize(ctx, f, n, out)
	case *syntax.Vacuum:
		return s.vacuum(ctx, f, n, out)
	case *syntax.Restore:
		return s.restore(ctx, f, n, out)
	case *syntax.Refresh:
		return s.fresh(ctx, f, n, out)
	case *syntax.RefreshView:
		return s.retry(statementTries, func() error { return s.refreshView(ctx, f, n, out) })
	case *syntax.CreateTable:
		return s.retry(statementTries, func() error { return s.create(ctx, f, n, out) })
	case *syntax.AlterTable:
		return s.alter(ctx, f, n, out)
	case *syntax.CreateView:
		return s.saveView(ctx, f, n, out)
	case *syntax.AlterView:
		return s.alterView(ctx, f, n, out)
	case *syntax.CreateDatabase:
		return s.createDatabase(ctx, n, out)
	case *syntax.AlterDatabase:
		return s.alterDatabase(ctx, n, out)
	case *syntax.Drop:
		return s.drop(ctx, f, n, out)
	case *syntax.CreateSQLFunction:
		return s.routines.create(ctx, f, n, out)
	}
	return s.dispatchSession(ctx, f, statement, out)
}

// dispatchSession is dispatch for the statements that change no table.
func (s *Session) dispatchSession(ctx context.Context, f *fragment, statement syntax.Statement, out Output) error {
	switch n := statement.(type) {
	case *syntax.Set:
		return s.settings.set(f, n.Option, out)
	case *syntax.Reset:
		return s.settings.reset(n, out)
	case *syntax.Use:
		return s.use(ctx, n.Database.Name, out)
	case *syntax.Grant:
		return s.grant(ctx, n, out)
	case *syntax.Show:
		return s.listing(ctx, f, n, matching(n, out))
	case *syntax.Describe:
		return s.description(ctx, f, n, out)
	case *syntax.Explain:
		return s.plan(ctx, f, n, out)
	case *syntax.Cancel:
		return s.cancel(ctx, f, n, out)
	case *syntax.Local:
		return s.local(ctx, f, n, out)
	case *syntax.Copy:
		if n.From && len(inLake(n.Table.Parts())) > 1 && !strings.EqualFold(n.Table[0].Name, "temp") && !s.opts.Confined {
			return errors.New("COPY … FROM fills tables of the session alone: INSERT INTO silver.orders SELECT * FROM 'new.csv' writes to one of the lake")
		}
		return s.pass(ctx, f, n, out)
	}
	return f.errorAt(statement.Pos(), "weir sql cannot run this %s statement", f.verb)
}

func (s *Session) drop(ctx context.Context, f *fragment, n *syntax.Drop, out Output) error {
	switch n.Kind {
	case "TABLE":
		if declared, err := s.declared.drop(ctx, n.Name); err != nil {
			return err
		} else if declared {
			return out.Done(n.Name.String()+" is no longer declared", 0)
		}
		return s.dropTable(ctx, f, n, out)
	case "MATERIALIZED VIEW":
		return s.dropMaterialized(ctx, f, n, out)
	case "FUNCTION", "TEMPORARY FUNCTION":
		return s.routines.drop(ctx, f, n, out)
	case "VIEW":
		return s.dropView(ctx, f, n, out)
	case "DATABASE":
		return s.dropDatabase(ctx, n, out)
	}
	return f.errorAt(n.Span, "weir sql has no DROP %s", n.Kind)
}

// listing is SHOW.
func (s *Session) listing(ctx context.Context, f *fragment, n *syntax.Show, out Output) error {
	switch n.What {
	case "TABLES":
		return s.showNames(ctx, n, out, func(string) (bool, error) { return true, nil })
	case "VIEWS":
		return s.showViews(ctx, n, out)
	case "DATABASES":
		return s.showDatabases(ctx, out)
	case "USER FUNCTIONS":
		return s.routines.list(ctx, f, n, out)
	case "GRANTS":
		return s.showGrants(ctx, n, out)
	case "COLUMNS":
		return s.showColumns(ctx, f.table(n.Name), out)
	case "PARTITIONS":
		return s.showPartitions(ctx, f, n, out)
	case "TBLPROPERTIES":
		return s.showProperties(ctx, f, n, out)
	case "CREATE TABLE":
		return s.showCreate(ctx, f.table(n.Name), f.grammar(), out)
	case "STATEMENTS":
		return s.answerText(ctx, "SELECT * FROM information_schema.statements LIMIT 100", out)
	}
	return f.errorAt(n.Span, "weir sql has no SHOW %s", n.What)
}

// description is DESCRIBE.
func (s *Session) description(ctx context.Context, f *fragment, n *syntax.Describe, out Output) error {
	switch n.What {
	case "TABLE":
		if len(n.Name) == 2 && strings.EqualFold(n.Name[0].Name, "information_schema") {
			return s.answerText(ctx, "DESCRIBE SELECT * FROM information_schema."+ident(n.Name[1].Name), out)
		}
		return s.pass(ctx, f, n, out)
	case "EXTENDED":
		return s.describeExtended(ctx, f.table(n.Name), out)
	case "DETAIL":
		return s.describeDetail(ctx, f, n, out)
	case "FUNCTION":
		return s.routines.describe(ctx, f, n.Name, out)
	case "HISTORY":
		return s.history(ctx, f, n, out)
	case "DATABASE":
		return s.describeDatabase(ctx, n.Name.String(), out)
	}
	return f.errorAt(n.Span, "weir sql has no DESCRIBE %s", n.What)
}

// pass lets DuckDB run a statement and gives its answer to out.
func (s *Session) pass(ctx context.Context, f *fragment, statement syntax.Statement, out Output) error {
	if s.opts.Confined && f.verb == "COPY" { // also the forms that are not parsed
		return errors.New("this server writes no files: COPY (query) TO STDOUT answers with lines, weir sql COPY writes files")
	}
	if on := slices.IndexFunc(f.toks, func(t syntax.Token) bool { return t.Is("on") }); s.opts.Confined && on > 0 && f.verb == "CREATE" && f.toks[1].Is("index") {
		// pandas asks for one with each table. Unless it is unique, it changes no result.
		path, _ := f.path(on + 1)
		if name, _, err := s.target(ctx, f, syntax.NewName(path...), catalog.Modify); err == nil {
			return out.Done(name+" is a Delta table and has no indexes: the statement has no effect", 0)
		}
	}
	q, err := s.prepare(ctx, f)
	if err != nil {
		return err
	}
	if s.opts.Parquet != nil {
		return s.sendParquet(ctx, q, out)
	}
	if n, ok := statement.(*syntax.Describe); ok {
		out = s.describing(ctx, f.table(n.Name), out)
	}
	return s.answer(ctx, q, out)
}

// answerText runs a query of Weir's own.
func (s *Session) answerText(ctx context.Context, text string, out Output) error {
	q, err := s.prepareText(ctx, text)
	if err != nil {
		return err
	}
	return s.answer(ctx, q, out)
}

// flagged are the settings of DuckDB's that a flag makes instead.
var flagged = map[string]string{
	"temp_directory":      "--temp says where queries put what does not fit into memory",
	"allowed_directories": "--allow opens a folder to the statements, beside what they name",
	"allowed_paths":       "--allow opens a file to the statements, beside those that they name",
}

// local runs a statement that affects only the session.
func (s *Session) local(ctx context.Context, f *fragment, n *syntax.Local, out Output) error {
	name := strings.ToLower(n.Name.Name)
	if cure := flagged[name]; cure != "" && n.Verb == "SET" {
		return errors.New(cure)
	}
	if n.Verb == "PRAGMA" { // which may have an answer
		return s.pass(ctx, f, n, out)
	}
	err := s.spell(ctx, f)
	var q query
	if err == nil {
		q, err = s.prepare(ctx, f)
	}
	if err == nil {
		err = s.exec(ctx, query{text: q.text})
	}
	if err != nil {
		return err
	}
	if n.Verb == "CREATE" && (n.Kind == "VIEW" || n.Kind == "MACRO" || n.Kind == "FUNCTION") { // these read the newest versions each time
		s.kept[name] = s.shown
	}
	return out.Done("done", 0)
}

// showNames lists the names of the lake that are wanted.
func (s *Session) showNames(ctx context.Context, n *syntax.Show, out Output, wanted func(name string) (bool, error)) error {
	names, err := s.lake.listIn(ctx, strings.Join(inLake(n.Name.Parts()), "."))
	if err != nil {
		return err
	}
	if err := out.Columns(tableColumns); err != nil {
		return err
	}
	for _, name := range names {
		ok, err := wanted(name)
		if err == nil && ok {
			err = out.Row([]any{name})
		}
		if err != nil {
			return err
		}
	}
	return out.End()
}

// history is DESCRIBE HISTORY name [LIMIT n]: the versions of a table, newest first.
func (s *Session) history(ctx context.Context, f *fragment, n *syntax.Describe, out Output) error {
	_, t, err := s.target(ctx, f, n.Name, catalog.Select)
	if err != nil {
		return err
	}
	most := 0
	if n.Limit != nil {
		const what = "a number of versions"
		text, err := f.constant(n.Limit, what, syntax.Number, syntax.String)
		if err != nil {
			return err
		}
		if most, err = strconv.Atoi(text); err != nil || most < 1 {
			return f.expected(what, n.Limit)
		}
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

// target opens the table that a statement names, for what needs some rights.
func (s *Session) target(ctx context.Context, f *fragment, table syntax.Name, need ...catalog.Right) (name string, t *deltalake.Table, err error) {
	if slices.Contains(need, catalog.Modify) {
		if err := s.notTemporary(ctx, f, table); err != nil {
			return "", nil, err
		}
	}
	if s.declared.has(table.String()) {
		return "", nil, fmt.Errorf("%s is declared with a connector, and weir sql only queries it: a job writes it", table)
	}
	path := f.table(table)
	if err := s.lake.may(ctx, path, need...); err != nil {
		return "", nil, err
	}
	t, err = s.existing(ctx, path)
	return strings.Join(path, "."), t, err
}
