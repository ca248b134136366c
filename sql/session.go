package sql

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/rangecache"
	"github.com/weirstream/weir/sql/spark"
	"github.com/weirstream/weir/sql/udf"
)

// Options configures a Session. A zero field means its default.
type Options struct {
	Lake    string            // folder or URI of the tables; ./weir-data/lake
	Memory  string            // what queries may take before they use the disk, such as 4GiB; 1GiB
	Threads int               // all that the machine has
	Temp    string            // folder for what does not fit into memory; the system's
	Params  map[string]string // values of :name
	// Cache keeps what is read from object stores, for all sessions that share it; one of the session's own.
	Cache *rangecache.Cache
	// Dialect is one of Dialects.
	Dialect string
	// External is for the tables with a connector, for topics, and for materialized views.
	External External
	// Functions are the Python functions of a project or a task, and PythonLog gets what functions print. Both may be nil.
	Functions *udf.Library
	PythonLog *slog.Logger
	// Confined keeps statements to the lake: they reach no other folder or file, and run no Python.
	Confined bool
	// Once names this run of the statements: one that writes and was done before under the same
	// name is not done again.
	Once string
	// Timeout ends a statement that takes longer; 0: none does.
	Timeout time.Duration
	// Parquet takes the rows of the one query among the statements as a Parquet file, and its
	// Output is only told their number; nil: the Output takes them.
	Parquet io.Writer
	// Who runs the statements, for the history that the lake keeps of them; the user of the
	// process.
	Who string
	// Spark is the address of one that runs the statements, sc://HOST:PORT, in its SQL and with
	// its rights; empty: they run here.
	Spark string
	// Person says who runs the statements, for the rights in databases that are not open to all;
	// nil: nobody knows.
	Person func(context.Context) (catalog.Person, error)
	// Writer says who writes to a database that is open to all, because a viewer may not; nil: nobody is
	// asked. A Confined session asks Person instead.
	Writer func(context.Context) (catalog.Person, error)
	// Knows tells whether there is somebody of a name, who can get rights; nil: there may be.
	Knows func(ctx context.Context, name string) (bool, error)
	// Sinks lists where jobs write tables, which can then be neither dropped nor renamed; nil: no cluster is known.
	Sinks func(context.Context) []catalog.Sink
}

// An Output takes what statements answer.
type Output interface {
	// Columns begins a result.
	Columns(cols []Column) error
	// Row takes the values of the next row; they are valid until it returns.
	Row(values []any) error
	// End ends a result.
	End() error
	// Done takes what a statement without a result did, and the rows that it changed, where
	// that is known.
	Done(text string, rows int64) error
}

// A Column of a result.
type Column struct{ Name, Type string }

// A Session runs statements one after the other. Views and tables that are declared
// temporary live as long as it does.
type Session struct {
	opts   Options
	lake   *lake
	db     *sql.DB
	conn   *sql.Conn
	temp   string
	args   map[string]any     // values of the parameters of what runs
	once   string             // Options.Once and the number of the statement
	places map[string][]spot  // of tables whose names differ in the case of letters alone, by the name in small ones
	views  map[string]shownAt // versions of the tables that are views, by the view's name
	open   []string           // views of the catalog whose query is being read
	named  []ref              // tables of the newest query
	shown  []ref              // those of the lake among them
	kept   map[string][]ref   // those that a temporary view or macro reads, by its name in small letters
	read   int64              // bytes of the files that what runs reads
	scans  []scan             // of what runs
	began  time.Time          // what runs
	zone   string             // of the session, if it is another than UTC
	wide   bool               // no file is left out: values compare otherwise than DuckDB's do at first

	scratch    scratch
	registered map[string]bool // the functions of flows that DuckDB knows
	callbacks  *callback.Registry
	python     *python
	loader     *loader
	declared   *declarations
	printer    *sparkPrinter
	routines   *routines
	external   *external
	settings   sparkSettings
	translator *translator // nil for DuckDB's dialect

	limited bool     // DuckDB opens folders, paths and what the session has itself, and nothing else
	folders []string // that statements may name; absolute
	paths   []string // of files that they may

	sent bool // the rows of a query went to Options.Parquet

	spark *spark.Client // runs the statements; nil: DuckDB does

	journal *journal
	timeout time.Duration
	within  string // the database in use; "" for default
	cursors int    // how many have had a temporary table

	translators map[string]*translator // of the dialects that were in use, with their temporary views
}

// New opens a session.
func New(ctx context.Context, o Options) (s *Session, err error) {
	o.Lake = cmp.Or(o.Lake, filepath.Join("weir-data", "lake"))
	o.Memory = cmp.Or(o.Memory, "1GiB")
	s = &Session{opts: o, views: map[string]shownAt{}, places: map[string][]spot{}, kept: map[string][]ref{}, registered: map[string]bool{}, timeout: o.Timeout}
	s.loader, s.declared = &loader{s: s}, &declarations{s, map[string]*declaration{}}
	s.python = newPython(s)
	s.printer, s.routines, s.external, s.settings = &sparkPrinter{s: s}, &routines{s: s, temporary: map[string]*routine{}}, &external{s: s}, sparkSettings{}
	if s.translator, err = newTranslator(s, o.Dialect); err != nil {
		return nil, err
	}
	if s.lake, err = openLake(o.Lake, o.Confined); err != nil {
		return nil, err
	}
	s.lake.guard.identify(o)
	s.lake.sinks, s.lake.tx = o.Sinks, &Transaction{s: s}
	if s.journal, err = s.lake.journal(ctx, cmp.Or(o.Who, whoami()), clock.Wall()); err != nil {
		return nil, err
	}
	if o.Spark != "" {
		if s.spark, err = spark.Dial(o.Spark); err != nil {
			s.journal.end()
			return nil, err
		}
		return s, nil
	}
	if s.temp, err = s.scratch.create(o.Temp); err != nil {
		s.journal.end()
		return nil, fmt.Errorf("sql: %w", err)
	}
	connector, err := duckdb.NewConnector("", nil)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sql: %w", err), s.Close())
	}
	s.db = sql.OpenDB(connector)
	if s.conn, err = s.db.Conn(ctx); err == nil {
		err = s.scratch.connect(ctx, s.conn, o.Cache, s.reaches, o.External.Warn)
	}
	if err == nil {
		s.callbacks, err = callback.NewRegistry(s.conn), s.settle(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sql: %w", err), s.Close())
	}
	return s, nil
}

// settle gives DuckDB its limits. It fetches nothing from anywhere.
func (s *Session) settle(ctx context.Context) error {
	settings := []string{
		"SET autoinstall_known_extensions = false", "SET autoload_known_extensions = false", "SET allow_community_extensions = false",
		"SET TimeZone = 'UTC'", "SET parquet_metadata_cache = true", "SET memory_limit = " + literal(s.opts.Memory), "SET temp_directory = " + literal(filepath.Join(s.temp, "spill")),
	}
	if s.opts.Threads > 0 {
		settings = append(settings, fmt.Sprintf("SET threads = %d", s.opts.Threads))
	}
	if err := s.setAll(ctx, settings...); err != nil || !s.opts.Confined {
		return err
	}
	var err error
	if s.folders, s.paths, err = s.lake.paths(ctx); err == nil {
		err = s.keep(ctx)
	}
	if err != nil {
		return err
	}
	return s.setAll(ctx, "SET allowed_configs = ['TimeZone']", "SET lock_configuration = true")
}

func (s *Session) setAll(ctx context.Context, settings ...string) error {
	for _, text := range settings {
		if _, err := s.conn.ExecContext(ctx, text); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

// literals writes texts as a list.
func literals(texts []string) string {
	out := make([]string, len(texts))
	for i, t := range texts {
		out[i] = literal(t)
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// Close ends the session. It rolls back an open transaction, which is an error if that has written.
func (s *Session) Close() error {
	errs := []error{s.lake.tx.abandon()}
	s.journal.end()
	s.python.release()
	if s.spark != nil {
		return s.spark.Close()
	}
	if s.conn != nil {
		errs = append(errs, s.conn.Close())
	}
	if s.db != nil {
		errs = append(errs, s.db.Close())
	}
	return errors.Join(append(errs, s.scratch.close())...)
}

// Run runs the statements of a text in order, up to the first that fails. What those
// before it changed stays.
func (s *Session) Run(ctx context.Context, src string, out Output) error {
	return s.RunWith(ctx, src, s.given(), out)
}

// given returns the values of Options.Params.
func (s *Session) given() map[string]any {
	args := map[string]any{}
	for name, v := range s.opts.Params {
		args[name] = v
	}
	return args
}

// RunWith is Run with values for the parameters, which may also be called $1 and so on.
func (s *Session) RunWith(ctx context.Context, src string, args map[string]any, out Output) error {
	s.args = args
	all, times := syntax.Split(src, s.grammar()), map[string]int{}
	for i, span := range all {
		ctx, text := ctx, span.Of(src)
		if s.opts.Once != "" { // the text may have moved in the file since
			times[text]++
			s.once = fmt.Sprintf("%s/%x.%d", s.opts.Once, sha256.Sum256([]byte(text)), times[text])
			ctx = deltalake.Once(ctx, s.once, 1)
		}
		control, err := syntax.ParseControl(text)
		switch {
		case s.spark != nil:
			err = s.noted(ctx, text, out, func(ctx context.Context, out Output) error { return s.remote(ctx, text, out) })
		case err != nil:
			err = s.fragment(src, span).located(err)
		case control != nil:
			err = s.lake.tx.control(ctx, control, out)
		default:
			err = s.noted(ctx, text, out, func(ctx context.Context, out Output) error { return s.statement(ctx, src, span, out) })
		}
		if err != nil {
			if len(all) > 1 {
				return fmt.Errorf("statement %d: %w", i+1, err)
			}
			return err
		}
	}
	return nil
}

// statement runs one statement of a script in the session's dialect.
func (s *Session) statement(ctx context.Context, script string, span syntax.Span, out Output) error {
	script, err := s.lake.withoutCatalog(ctx, script, span, s.grammar())
	if err != nil {
		return err
	}
	defer s.python.begin(ctx)()
	f := s.fragment(script, span)
	return s.lake.tx.around(ctx, f.toks[0].Text, out, func(out Output) error {
		if s.translator != nil {
			return s.translator.run(ctx, f, out)
		}
		return s.runWithDigitNames(ctx, f, out)
	})
}

// SetDialect makes one of Dialects that of the following statements, and returns how they are written.
func (s *Session) SetDialect(name string) (_ syntax.Dialect, err error) {
	if s.translators == nil {
		s.translators = map[string]*translator{s.opts.Dialect: s.translator}
	}
	t, ok := s.translators[name]
	if !ok {
		if t, err = newTranslator(s, name); err != nil {
			return s.grammar(), err
		}
	}
	s.translator, s.translators[name] = t, t
	return s.grammar(), nil
}

// SetTimeZone sets the zone in which a Confined session computes dates and times.
func (s *Session) SetTimeZone(ctx context.Context, name string) error {
	if err := s.setAll(ctx, "SET TimeZone = "+literal(name)); err != nil {
		return err
	}
	s.zone, s.wide = "", name != "UTC"
	if s.wide {
		s.zone = name
	}
	return nil
}

// grammar returns how the session's statements are written.
func (s *Session) grammar() syntax.Dialect {
	switch {
	case s.spark != nil:
		return syntax.Spark
	case s.translator != nil:
		return s.translator.grammar
	}
	return syntax.DuckDB
}

var errTwoFiles = errors.New("a Parquet file has the rows of one query: run the others by themselves")

// sendParquet writes the rows of a query as a Parquet file.
func (s *Session) sendParquet(ctx context.Context, q query, out Output) error {
	if s.sent {
		return errTwoFiles
	}
	s.sent = true
	name := filepath.Join(s.temp, "answer.parquet")
	defer os.Remove(name)
	n, err := s.copy(ctx, q, name)
	if err != nil {
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(s.opts.Parquet, f); err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%d rows", n), n)
}

// stream runs a query and gives its rows to out.
func (s *Session) stream(ctx context.Context, q query, out Output) error {
	rows, err := s.conn.QueryContext(ctx, q.text, q.args...)
	if err != nil {
		return s.explain(err)
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	if err != nil {
		return err
	}
	cols := make([]Column, len(types))
	values, to := make([]any, len(types)), make([]any, len(types))
	for i, t := range types {
		cols[i] = Column{t.Name(), t.DatabaseTypeName()}
		to[i] = &values[i]
	}
	if err := out.Columns(cols); err != nil {
		return err
	}
	for rows.Next() {
		if err := rows.Scan(to...); err != nil {
			return err
		}
		if err := out.Row(values); err != nil {
			return err
		}
	}
	if err := rows.Err(); err != nil {
		return s.explain(err)
	}
	return out.End()
}

// examined looks at a query that DuckDB has read and not run.
func (s *Session) examined(ctx context.Context, text string, look func(*duckdb.Stmt) error) error {
	return s.conn.Raw(func(c any) error {
		prepared, err := c.(*duckdb.Conn).PrepareContext(ctx, text)
		if err != nil {
			return s.explain(err)
		}
		defer prepared.Close()
		return look(prepared.(*duckdb.Stmt))
	})
}

// A shape is an Output that takes columns alone.
type shape struct{ cols []Column }

func (s *shape) Columns(cols []Column) error { s.cols = cols; return nil }
func (s *shape) Row([]any) error             { return nil }
func (s *shape) End() error                  { return nil }
func (s *shape) Done(string, int64) error    { return nil }

// Declare runs statements of DuckDB's for the session alone, and looks for no table of the
// lake in them.
func (s *Session) Declare(ctx context.Context, text string) error {
	return s.exec(ctx, query{text: text})
}

// exec runs a text that has no result of interest.
func (s *Session) exec(ctx context.Context, q query) error {
	_, err := s.conn.ExecContext(ctx, q.text, q.args...)
	return s.explain(err)
}

// A query is a text for DuckDB with the values of its parameters.
type query struct {
	text string
	args []any
}

// prepare makes a query of a fragment: versions of tables,
// backticks and parameters become what DuckDB knows, and every table of the lake that it
// names a view.
func (s *Session) prepare(ctx context.Context, f *fragment) (q query, err error) {
	if f, err = s.declared.named(f); err != nil {
		return q, err
	}
	text, asked, err := f.translate(func(name syntax.Name) (*ref, error) { return s.routines.called(ctx, f, name) })
	if err != nil {
		return q, err
	}
	for _, name := range paramNames(f.toks) {
		v, ok := s.args[name]
		if !ok {
			return q, noValue(name)
		}
		if v, err = bound(v); err != nil {
			return q, err
		}
		q.args = append(q.args, sql.Named("p_"+name, v))
	}
	for i, t := range asked {
		if asked[i], err = s.apart(ctx, t); err != nil {
			return q, err
		}
		text = strings.ReplaceAll(text, t.view(), asked[i].view())
	}
	q.text = text
	var named []ref
	if !f.noTables {
		if named, err = s.tables(ctx, text, f); err != nil {
			return q, err
		}
	}
	s.named = named
	for _, t := range asked {
		if err := s.show(ctx, t); err != nil {
			return q, err
		}
		named = slices.DeleteFunc(named, func(o ref) bool { return o.view() == t.view() })
	}
	var shown []ref
	show := func(t ref) {
		if _, ok := s.views[t.view()]; ok && !slices.ContainsFunc(shown, func(o ref) bool { return o.view() == t.view() }) {
			t.within = nil // a temporary view keeps these, and may read the table more than once
			shown = append(shown, t)
		}
	}
	for _, t := range asked {
		if t.perStatement() {
			show(t)
		}
	}
	slices.SortFunc(named, func(a, b ref) int { return b.from - a.from })
	for _, t := range named { // the last first, so that places before it stay
		if informs(t) {
			if err := s.inform(ctx, t.path[1]); err != nil {
				return q, err
			}
			t.path[0] = information
		} else if part, err := s.narrowed(ctx, &t, f); err != nil {
			return q, err
		} else if part != "" {
			q.text = q.text[:t.from] + part + q.text[t.to:]
			continue
		} else if t, err = s.found(ctx, t, f.within); err != nil {
			return q, err
		}
		show(t)
		if _, ok := s.views[t.view()]; ok && t.twin > 0 && t.to == t.from {
			return q, fmt.Errorf("the name of another table differs from %s in the case of letters alone: write (SELECT * FROM %s) here", t, t)
		}
		if _, ok := s.views[t.view()]; (ok || t.path[0] == information) && t.to > t.from {
			q.text = q.text[:t.from] + t.view() + q.text[t.to:]
		}
	}
	through := map[string]bool{} // tables that were shown for a temporary view, which reads all their rows
	for _, word := range f.toks {
		for _, t := range s.kept[strings.ToLower(word.Text)] {
			if through[t.view()] {
				continue
			}
			through[t.view()] = true
			if err := s.show(ctx, t); err != nil {
				return q, err
			}
			show(t)
		}
	}
	s.shown = shown
	return q, nil
}
