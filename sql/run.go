package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/describe"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// run parses and runs one statement.
func (s *Session) run(ctx context.Context, f *stmt.Fragment, out Output) error {
	statement, err := f.Parse()
	if err != nil {
		if n := declarationIn(f); n != nil {
			if err := s.lake.MayRun(ctx, f, n); err != nil {
				return err
			}
			return s.declared.declare(ctx, f, n, "spark", out)
		}
		return err
	}
	if err := s.lake.MayRun(ctx, f, statement); err != nil {
		return err
	}
	if n, ok := statement.(*syntax.Local); ok && n.Kind == "" {
		s.zoned = s.zoned || strings.Contains(strings.ToLower(n.Text), "zone")
		s.collated = s.collated || strings.Contains(strings.ToLower(n.Text), "collation")
	}
	if s.zoned {
		if err := s.db.Conn.QueryRowContext(ctx, "SELECT current_setting('TimeZone')").Scan(&s.db.Zone); err != nil {
			return err
		}
		if slices.Contains([]string{"utc", "etc/utc"}, strings.ToLower(s.db.Zone)) {
			s.db.Zone = ""
		}
	}
	return s.python.run(ctx, f, statement, out)
}

func (s *Session) dispatch(ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out Output) (err error) {
	defer func() { s.observeRemoval(ctx, f, statement, err) }()
	if done, err := s.tx.intercept(ctx, f, statement, out); done || err != nil {
		return err
	}
	if done, err := s.external.RunOnHive(ctx, f, statement, out); done {
		return err
	}
	ctx = deltalake.WithUserMetadata(ctx, s.settings[sparksql.UserMetadataSetting])
	switch n := statement.(type) {
	case *syntax.Query, *syntax.Raw:
		return s.pass(ctx, f, n, out)
	case *syntax.Insert:
		return s.settings.Idempotent(ctx, func(ctx context.Context) error {
			return s.retry(statementTries, func() error { return s.writer.Insert(ctx, f, n, out) })
		})
	case *syntax.InsertDirectory:
		return s.writer.InsertDirectory(ctx, f, n, out)
	case *syntax.Update, *syntax.Delete, *syntax.Merge:
		return s.settings.Idempotent(ctx, func(ctx context.Context) error {
			return s.retry(changeTries, func() error { return s.writer.ChangeRows(ctx, f, n, out) })
		})
	case *syntax.CopyInto:
		return s.settings.Idempotent(ctx, func(ctx context.Context) error {
			return s.retry(statementTries, func() error { return s.writer.CopyInto(ctx, f, n, out) })
		})
	case *syntax.Clone:
		return s.retry(statementTries, func() error { return s.ddl.Clone(ctx, f, n, out) })
	case *syntax.Convert:
		return s.ddl.Convert(ctx, f, n, out)
	case *syntax.Reorg:
		return s.writer.Reorg(ctx, f, n, out)
	case *syntax.GenerateManifest:
		return s.writer.Manifest(ctx, f, n, out)
	case *syntax.Truncate:
		return s.writer.Truncate(ctx, f, n, out)
	case *syntax.Optimize:
		return s.writer.Optimize(ctx, f, n, out)
	case *syntax.Vacuum:
		return s.writer.Vacuum(ctx, f, n, out)
	case *syntax.Restore:
		return s.writer.Restore(ctx, f, n, out)
	case *syntax.Refresh:
		return s.describer.Refresh(ctx, f, n, out)
	case *syntax.RefreshView:
		return s.retry(statementTries, func() error { return s.refresher.Refresh(ctx, f, n, out) })
	case *syntax.CreateTable:
		return s.retry(statementTries, func() error { return s.ddl.CreateTable(ctx, f, n, out) })
	case *syntax.AlterTable:
		return s.ddl.AlterTable(ctx, f, n, out)
	case *syntax.CreateView:
		return s.ddl.CreateView(ctx, f, n, out)
	case *syntax.AlterView:
		return s.ddl.AlterView(ctx, f, n, out)
	case *syntax.CreateDatabase:
		return s.ddl.CreateDatabase(ctx, n, out)
	case *syntax.AlterDatabase:
		return s.ddl.AlterDatabase(ctx, n, out)
	case *syntax.Drop:
		return s.drop(ctx, f, n, out)
	case *syntax.CreateIndex:
		return s.createIndex(ctx, f, n, out)
	case *syntax.DropIndex:
		return s.dropIndex(ctx, f, n, out)
	case *syntax.CreateSQLFunction:
		return s.routines.create(ctx, f, n, out)
	}
	return s.dispatchSession(ctx, f, statement, out)
}

// dispatchSession is dispatch for the statements that change no table.
func (s *Session) dispatchSession(ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out Output) error {
	switch n := statement.(type) {
	case *syntax.Set:
		return s.semantics.set(ctx, f, n.Option, out)
	case *syntax.Reset:
		return s.semantics.reset(n, out)
	case *syntax.Use:
		return s.use(ctx, n.Database.Name, out)
	case *syntax.Grant:
		return s.ddl.Grant(ctx, f, n, out)
	case *syntax.Show:
		return s.listing(ctx, f, n, describe.Matching(n, out))
	case *syntax.Describe:
		return s.description(ctx, f, n, out)
	case *syntax.Explain:
		return s.plan(ctx, f, n, out)
	case *syntax.Cancel:
		return s.cancel(ctx, f, n, out)
	case *syntax.Local:
		return s.local(ctx, f, n, out)
	case *syntax.Copy:
		if n.From && len(stmt.InLake(n.Table.Parts())) > 1 && !strings.EqualFold(n.Table[0].Name, "temp") &&
			!s.opts.Confined {
			return errors.New("COPY … FROM fills tables of the session alone: INSERT INTO silver.orders SELECT * FROM 'new.csv' writes to one of the lake")
		}
		return s.pass(ctx, f, n, out)
	case *syntax.CreateMaterialized:
		return f.ErrorAt(n.Pos(), "a materialized view or streaming table needs a job that keeps it up to date: "+
			"put the statement in an .sql file, and start that with weir dev or weir apply")
	}
	return f.ErrorAt(statement.Pos(), "weir sql cannot run this %s statement", f.Verb)
}

func (s *Session) drop(ctx context.Context, f *stmt.Fragment, n *syntax.Drop, out Output) error {
	switch n.Kind {
	case "TABLE":
		if declared, err := s.declared.drop(ctx, n.Name); err != nil {
			return err
		} else if declared {
			return out.Done(n.Name.String()+" is no longer declared", 0)
		}
		return s.ddl.DropTable(ctx, f, n, out)
	case "MATERIALIZED VIEW":
		return s.ddl.DropMaterialized(ctx, f, n, out)
	case "FUNCTION", "TEMPORARY FUNCTION":
		return s.routines.drop(ctx, f, n, out)
	case "VIEW":
		return s.ddl.DropView(ctx, f, n, out)
	case "DATABASE":
		return s.ddl.DropDatabase(ctx, n, out)
	}
	return f.ErrorAt(n.Span, "weir sql has no DROP %s", n.Kind)
}

// listing is SHOW.
func (s *Session) listing(ctx context.Context, f *stmt.Fragment, n *syntax.Show, out Output) error {
	switch n.What {
	case "TABLES":
		return s.describer.ShowNames(ctx, n, out, func(string) (bool, error) { return true, nil })
	case "VIEWS":
		return s.describer.ShowViews(ctx, n, out)
	case "DATABASES":
		return s.describer.ShowDatabases(ctx, out)
	case "USER FUNCTIONS":
		return s.routines.list(ctx, f, n, out)
	case "GRANTS":
		return s.describer.ShowGrants(ctx, f, n, s.opts.resolve, out)
	case "COLUMNS":
		return s.describer.ShowColumns(ctx, f.Table(n.Name), out)
	case "INDEXES":
		return s.ddl.ShowIndexes(ctx, f.Table(n.Name), out)
	case "PARTITIONS":
		return s.describer.ShowPartitions(ctx, f, n, out)
	case "TBLPROPERTIES":
		return s.describer.ShowProperties(ctx, f, n, out)
	case "CREATE TABLE":
		return s.describer.ShowCreate(ctx, f.Table(n.Name), f.Grammar(), out)
	case "STATEMENTS":
		return s.answerText(ctx, "SELECT * FROM information_schema.statements LIMIT 100", out)
	}
	return f.ErrorAt(n.Span, "weir sql has no SHOW %s", n.What)
}

// description is DESCRIBE.
func (s *Session) description(ctx context.Context, f *stmt.Fragment, n *syntax.Describe, out Output) error {
	switch n.What {
	case "TABLE":
		if len(n.Name) == 2 && strings.EqualFold(n.Name[0].Name, "information_schema") {
			return s.answerText(ctx, "DESCRIBE SELECT * FROM information_schema."+sqltext.Ident(n.Name[1].Name), out)
		}
		defer s.barrier.describe(f.Src)()
		err := s.pass(ctx, f, n, out)
		if f.Verb == "SHOW" && f.Toks[1].Is("indexes") && errors.As(err, new(*NoTableError)) {
			return f.ErrorAt(n.Span, "SHOW INDEXES needs a table, as in SHOW INDEXES IN gold.prices")
		}
		if err == nil && len(n.Name) > 0 {
			s.describer.WarnOfExceptions(ctx, f.Table(n.Name))
		}
		return err
	case "EXTENDED":
		return s.describer.Extended(ctx, f.Table(n.Name), out)
	case "DETAIL":
		return s.describer.Detail(ctx, f, n, out)
	case "FUNCTION":
		return s.routines.describe(ctx, f, n.Name, out)
	case "HISTORY":
		return s.describer.History(ctx, f, n, out)
	case "DATABASE":
		return s.describer.Database(ctx, n.Name.String(), out)
	}
	return f.ErrorAt(n.Span, "weir sql has no DESCRIBE %s", n.What)
}

// pass lets DuckDB run a statement and gives its answer to out.
func (s *Session) pass(ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out Output) error {
	if s.opts.Confined && f.Verb == "COPY" { // also the forms that are not parsed
		return errors.New("this server writes no files: COPY (query) TO STDOUT answers with lines, weir sql COPY writes files")
	}
	if err := s.files.checkWrites(ctx, f); err != nil {
		return err
	}
	if done, err := s.ignoreIndex(ctx, f, out); done {
		return err
	}
	if err := s.checkAnalyzedMerge(ctx, f); err != nil {
		return err
	}
	q, err := s.prepare(ctx, f)
	if err != nil {
		return err
	}
	if !slices.Contains(stmt.QueryVerbs, f.Verb) {
		defer s.db.Invalidate()
	}
	if s.opts.Parquet != nil {
		return s.sendParquet(ctx, q, out)
	}
	if n, ok := statement.(*syntax.Describe); ok {
		out = s.describer.WithNotNull(ctx, f.Table(n.Name), out)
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
func (s *Session) local(ctx context.Context, f *stmt.Fragment, n *syntax.Local, out Output) error {
	name := strings.ToLower(n.Name.Name)
	if cure := flagged[name]; cure != "" && n.Verb == "SET" {
		return errors.New(cure)
	}
	if n.Verb == "PRAGMA" { // which may have an answer
		return s.pass(ctx, f, n, out)
	}
	defer s.db.Invalidate()
	err := s.spell(ctx, f)
	var q duck.Query
	if err == nil {
		q, err = s.prepare(ctx, f)
	}
	if err == nil {
		err = s.db.Exec(ctx, duck.Query{Text: q.Text})
	}
	if err != nil {
		return err
	}
	if n.Verb == "CREATE" && (n.Kind == "VIEW" || n.Kind == "MACRO" || n.Kind == "FUNCTION") { // these read the newest versions each time
		s.kept[name] = s.shown
	}
	return out.Done("done", 0)
}

// target opens the table that a statement names, for what needs some rights.
func (s *Session) target(
	ctx context.Context, f *stmt.Fragment, table syntax.Name, need ...catalog.Right,
) (name string, t *deltalake.Table, err error) {
	if slices.Contains(need, catalog.Modify) {
		if err := s.notTemporary(ctx, f, table); err != nil {
			return "", nil, err
		}
	}
	if s.declared.has(table.String()) {
		return "", nil, fmt.Errorf("%s is declared with a connector, and weir sql only queries it: a job writes it", table)
	}
	path := f.Table(table)
	if err := s.lake.May(ctx, path, need...); err != nil {
		return "", nil, err
	}
	t, err = s.lake.Existing(ctx, path)
	return strings.Join(path, "."), t, err
}

// How often a statement runs before a conflict with other writers is reported.
const (
	statementTries = 6
	changeTries    = 21 // of UPDATE, DELETE and MERGE, as in deltalake
)

// retry runs a statement that ends with one commit. After a conflict nothing is committed, and the whole statement
// runs again on the new version, its query included.
func (s *Session) retry(tries int, run func() error) error {
	for try := 1; ; try++ {
		err := run()
		if !errors.As(err, new(*deltalake.ConflictError)) {
			return err
		}
		if try == tries {
			return fmt.Errorf("the statement conflicted with other writers %d times and changed nothing: run it when they are idle, or limit it to partitions that they do not write: %w", try, err)
		}
		s.read, s.scans = 0, nil
		s.scope.begin() // its views were printed for the old versions
		s.lake.Begin()
	}
}
