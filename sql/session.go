package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/ddl"
	"github.com/weirstream/weir/sql/internal/describe"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/journal"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/remote"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/internal/verify"
	"github.com/weirstream/weir/sql/internal/write"
	"github.com/weirstream/weir/sql/rangecache"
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
	// TimeZone is the session time zone, such as Europe/Oslo or +05:30; UTC, or with Spark that of the server.
	TimeZone string
	// NonANSI is spark.sql.ansi.enabled = false, for the statements in Spark's dialect.
	NonANSI bool
	// External is for the tables with a connector, for topics, and for materialized views.
	External External
	// Verify is for Session.Verify.
	Verify VerifyOptions
	// Functions are those of a project or a task, and PythonLog gets what Python functions print. Both may be nil.
	Functions *udf.Library
	PythonLog *slog.Logger
	// Confined keeps statements to the lake: they reach no other folder or file, and run no Python.
	Confined bool
	// GrantsOnFiles applies grants to the files of the lake that statements name by their paths. It is for a process
	// that has more access than its user, as a task of a DAG has, and needs Session.Limit.
	GrantsOnFiles bool
	// Home is the lake of the cluster that runs such a task, if the task has chosen another lake or another cluster.
	// Its grants still apply to its files, for the user whom HomePerson returns.
	Home       string
	HomePerson func(context.Context) (catalog.Person, error)
	// TrustFunctions lets a Confined session call the Python functions of Functions. It can still declare none.
	TrustFunctions bool
	// Once is an idempotency key: a statement that has taken effect under it does not run again.
	Once string
	// OnlyScript says that a single script runs under Once, so a recorded statement that it lacks was edited.
	OnlyScript bool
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
	// KnownPerson says who uses a database without grants, because viewers and analysts may not. It returns the zero
	// Person if no cluster tells; nil: nobody is asked. A Confined session asks Person instead.
	KnownPerson func(context.Context) (catalog.Person, error)
	// Knows tells whether there is somebody of a name, who can get rights; nil: there may be.
	Knows func(ctx context.Context, name string) (bool, error)
	// Resolve is used in place of Knows. It also returns the catalog.Person.ID that the name has now.
	Resolve func(ctx context.Context, name string) (id string, known bool, err error)
	// Sinks lists where jobs write tables, which can then be neither dropped nor renamed; nil: no cluster is known.
	Sinks func(context.Context) []catalog.Sink
	// Lazy starts DuckDB only when a statement needs it, and allows Session.Release.
	Lazy bool
}

// A Session runs statements one after the other. Views and tables that are declared
// temporary live as long as it does.
type Session struct {
	opts   Options
	lake   *lake.Lake
	db     *duck.DB       // not connected if remote runs the statements
	remote *remote.Engine // nil: DuckDB runs them
	tx     *Transaction

	args   map[string]any          // values of the parameters of what runs
	once   string                  // the Delta transaction identifier of what runs, under Options.Once
	places map[string][]lake.Place // of tables whose names differ in the case of letters alone, by the name in small ones
	views  map[string]shownAt      // versions of the tables that are views, by the view's name
	open   []string                // views of the catalog whose query is being read
	named  []stmt.Ref              // tables of the newest query
	shown  []stmt.Ref              // those of the lake among them
	kept   map[string][]stmt.Ref   // those that a temporary view or macro reads, by its name in small letters
	read   int64                   // bytes of the files that what runs reads
	scans  []prune.Scan            // of what runs
	began  time.Time               // what runs
	zoned  bool                    // DuckDB's time zone may have been set

	viewParts int  // how many narrowedView has shown for what runs
	collated  bool // DuckDB's default collation may have been set

	writer    *write.Writer
	ddl       *ddl.Executor
	describer *describe.Describer
	external  *external.Reader
	loader    *external.Loader
	refresher *matview.Refresher
	checker   *verify.Checker

	barrier    *barrier
	identity   *identity
	python     *python
	declared   *declarations
	routines   *routines
	printer    *sparksql.Printer
	scope      *sparkScope
	settings   sparksql.Settings
	semantics  *semantics
	translator *translator // nil for DuckDB's dialect

	files    *fileGrants
	user     catalog.Person // of the last statement of a Confined session
	outdated bool           // DuckDB may reach what the user no longer may
	spent    bool           // and that cannot be taken from it

	sent bool // the rows of a query went to Options.Parquet

	pinned      bool // a statement may have left something that Release would lose
	openCursors int  // that have a temporary table now

	journal *journal.Journal // nil until start
	timeout time.Duration
	within  string // the database in use; "" for default
	cursors int    // how many have had a temporary table

	translators map[string]*translator // of the dialects that were in use, with their temporary views
}

// New opens a session.
func New(ctx context.Context, o Options) (s *Session, err error) {
	o.Lake = cmp.Or(o.Lake, filepath.Join("weir-data", "lake"))
	o.Memory = cmp.Or(o.Memory, "1GiB")
	s = &Session{opts: o, settings: sparksql.Settings{}, timeout: o.Timeout}
	if err := s.initialize(); err != nil {
		return nil, err
	}
	if o.Lazy && o.Spark == "" {
		return s, nil
	}
	if err := s.start(ctx); err != nil {
		return nil, err
	}
	if o.Spark != "" {
		if s.remote, err = remote.Dial(o.Spark, o.Params, o.Parquet); err != nil {
			s.journal.Close()
			return nil, err
		}
		for _, text := range s.semantics.statements() {
			if err := s.remote.Configure(ctx, text); err != nil {
				return nil, errors.Join(err, s.Close())
			}
		}
	}
	return s, nil
}

// initialize makes all of a session that needs no I/O.
func (s *Session) initialize() (err error) {
	o := s.opts
	s.db = &duck.DB{}
	s.barrier, s.identity = &barrier{s: s}, &identity{s: s, macros: map[string]string{}}
	s.views, s.places, s.kept = map[string]shownAt{}, map[string][]lake.Place{}, map[string][]stmt.Ref{}
	s.declared = &declarations{s, map[string]*declaration{}}
	if s.routines, err = newRoutines(s); err != nil {
		return err
	}
	s.python, s.scope = newPython(s), &sparkScope{s: s}
	if s.translator, err = newTranslator(s, o.Dialect); err != nil {
		return err
	}
	if s.semantics, err = newSemantics(s); err != nil {
		return err
	}
	if s.lake, err = lake.Open(o.Lake, o.Confined); err != nil {
		return err
	}
	s.lake.Identify(lake.Access{Person: o.Person, Known: o.KnownPerson, Sinks: o.Sinks})
	s.lake.GuardsFiles = o.GrantsOnFiles
	if o.Home != "" {
		if err := s.lake.GuardHome(o.Home, o.HomePerson); err != nil {
			return err
		}
	}
	s.files = &fileGrants{lake: s.lake, denied: map[string]error{}}
	s.assemble()
	return nil
}

// connect starts DuckDB, and keeps that of a Confined session to the lake.
func (s *Session) connect(ctx context.Context) error {
	o := s.opts
	s.lake.Warn = o.External.Warn
	err := s.db.Connect(ctx, duck.Options{
		Memory: o.Memory, Threads: o.Threads, Temp: o.Temp, Cache: o.Cache, Warn: o.External.Warn, Explain: s.explain,
	})
	if err != nil || !o.Confined {
		return err
	}
	folders, paths, err := s.lake.Paths(ctx)
	if err != nil {
		return err
	}
	s.user = s.barrier.user(ctx)
	return s.db.Confine(ctx, folders, paths)
}

// Close ends the session. It rolls back an open transaction, which is an error if that has written.
func (s *Session) Close() error {
	err := s.tx.abandon()
	s.journal.Close()
	s.python.release()
	s.barrier.end()
	if s.remote != nil {
		return s.remote.Close()
	}
	return errors.Join(err, s.db.Close())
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
	if !utf8.ValidString(src) { // a client of a server may send the bytes of a code page
		text, err := charset.Decode("statements", []byte(src))
		if err != nil {
			return err
		}
		src = string(text)
	}
	s.args = args
	all := syntax.Split(src, s.grammar())
	run := func(i int) error { return s.runSpan(ctx, src, all[i], out) }
	if s.opts.Once != "" {
		r, err := s.resume(ctx, src, all)
		if err != nil {
			return err
		}
		run = func(i int) error { return s.runOnce(ctx, r, i, src, all[i], out) }
	}
	for i, span := range all {
		if err := run(i); err != nil && len(all) > 1 {
			return &StatementError{Number: i + 1, From: span.From, To: span.To, Err: err}
		} else if err != nil {
			return err
		}
	}
	return nil
}

// runSpan runs one statement of a script, which may begin or end a transaction.
func (s *Session) runSpan(ctx context.Context, src string, span syntax.Span, out Output) error {
	text := span.Of(src)
	control, err := syntax.ParseControl(text)
	switch {
	case s.remote != nil:
		return s.noted(ctx, text, out, func(ctx context.Context, out Output) error { return s.remote.Run(ctx, text, out) })
	case err != nil:
		return s.fragment(src, span).Located(err)
	case control != nil:
		return s.tx.control(ctx, control, out)
	}
	return s.noted(ctx, text, out, func(ctx context.Context, out Output) error { return s.statement(ctx, src, span, out) })
}

// A StatementError says which of several statements has failed.
type StatementError struct {
	Number   int // counted from 1
	From, To int // its bytes in the script
	Err      error
}

func (e *StatementError) Error() string { return fmt.Sprintf("statement %d: %v", e.Number, e.Err) }

func (e *StatementError) Unwrap() error { return e.Err }

// statement runs one statement of a script in the session's dialect.
func (s *Session) statement(ctx context.Context, script string, span syntax.Span, out Output) error {
	if err := s.semantics.change(ctx, s.semantics.current); err != nil {
		return err
	}
	script, err := s.lake.WithoutCatalog(ctx, script, span, s.grammar())
	if err != nil {
		return err
	}
	defer s.python.begin(ctx)()
	defer s.barrier.end()
	f := s.fragment(script, span)
	s.pinned = s.pinned || s.opts.Lazy && mayLeaveState(f.Toks)
	s.warnOfReferences(f)
	return s.tx.around(ctx, f, out, func(out Output) error {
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

// grammar returns how the session's statements are written.
func (s *Session) grammar() syntax.Dialect {
	switch {
	case s.remote != nil:
		return syntax.Spark
	case s.translator != nil:
		return s.translator.grammar
	}
	return syntax.DuckDB
}

// sendParquet writes the rows of a query as a Parquet file.
func (s *Session) sendParquet(ctx context.Context, q duck.Query, out Output) error {
	if s.sent {
		return result.ErrTwoFiles
	}
	s.sent = true
	name := filepath.Join(s.db.Temp, "answer.parquet")
	defer os.Remove(name)
	n, err := s.db.Copy(ctx, q, name)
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

// Declare runs statements of DuckDB's for the session alone, and looks for no table of the
// lake in them.
func (s *Session) Declare(ctx context.Context, text string) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	defer s.db.Invalidate()
	return s.db.Exec(ctx, duck.Query{Text: text})
}

// fragment returns a span of a script, with the session's database and parameters.
func (s *Session) fragment(script string, span syntax.Span) *stmt.Fragment {
	whole := &stmt.Fragment{Src: script, Script: script, Within: s.within, Args: s.args, Settings: s.semantics.current}
	return whole.Part(span)
}

// SetTimeout ends statements from now on that take longer; 0: none but those that
// Options.Timeout ends.
func (s *Session) SetTimeout(d time.Duration) {
	if s.timeout = s.opts.Timeout; d > 0 && (s.timeout == 0 || d < s.timeout) {
		s.timeout = d
	}
}

// Timeout returns how long a statement may take, or 0.
func (s *Session) Timeout() time.Duration { return s.timeout }

// renewed begins a statement with the rights of now. What was shown before under others is forgotten.
func (s *Session) renewed(ctx context.Context) error {
	s.viewParts = 0
	s.barrier.end()
	s.scope.begin()
	s.routines.begin()
	if err := s.external.Begin(); err != nil {
		return err
	}
	before := s.lake.Rights()
	s.lake.ForgetRights()
	if before == nil && !s.outdated {
		return nil
	}
	if err := s.lake.LoadRights(ctx); err != nil {
		s.outdated = true
		return err
	}
	s.outdated = s.outdated || s.lake.Rights().Version() != before.Version()
	if s.opts.Confined {
		user := s.barrier.user(ctx)
		s.outdated = s.outdated || user.Admin != s.user.Admin || user.Viewer != s.user.Viewer ||
			!slices.Equal(user.Groups, s.user.Groups)
		s.user = user
	}
	if !s.outdated {
		return nil
	}
	err := s.forgetShown(ctx)
	s.outdated = err != nil
	return err
}

// ErrRightsChanged refuses a statement before it has any effect. The session's DuckDB can open files that its user may
// no longer read, and only Release or a new session cures that.
var ErrRightsChanged = errors.New("the rights in this lake have changed since the connection began: connect again")

// Spent reports whether statements fail with ErrRightsChanged.
func (s *Session) Spent() bool { return s.spent }

// forgetShown takes all tables from DuckDB. It fails if that can still open a folder which the user may not read.
func (s *Session) forgetShown(ctx context.Context) error {
	for view := range s.views {
		if err := s.db.Exec(ctx, duck.Query{Text: "DROP VIEW IF EXISTS " + view}); err != nil {
			return err
		}
	}
	clear(s.views)
	if !s.opts.Confined {
		return nil
	}
	err := s.lake.MayReadPaths(ctx, s.db.Allowed())
	if s.spent = errors.As(err, new(*catalog.DeniedError)); s.spent {
		return ErrRightsChanged
	} else if err != nil {
		return err
	}
	return s.db.Scanner.Reset()
}

// resolve returns the present ID of a name. If there is nobody to ask, any name may exist.
func (o Options) resolve(ctx context.Context, name string) (id string, known bool, err error) {
	switch {
	case o.Resolve != nil:
		return o.Resolve(ctx, name)
	case o.Knows != nil:
		known, err = o.Knows(ctx, name)
		return "", known, err
	}
	return "", true, nil
}
