package sql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Limit keeps the session's DuckDB to the tables and files that a text names, all of whose statements are to
// run, and to other files and folders that are allowed. A view that somebody else keeps in the lake then reads
// no file of whoever selects from it. Limit is called once, before anything runs: DuckDB opens no more later.
func (s *Session) Limit(ctx context.Context, src string, allow ...string) error {
	if s.remote != nil || s.opts.Confined {
		return nil
	}
	if err := s.start(ctx); err != nil {
		return err
	}
	s.args = s.given()
	r := &reach{s: s, seen: map[string]bool{}, macros: map[string]bool{}}
	if s.files.restricts(ctx) {
		r.sandbox = &sandbox{}
	}
	for _, path := range allow {
		if _, err := os.Stat(localpath.Absolute(path)); err != nil {
			return fmt.Errorf("--allow %s: there is no such file or folder", path)
		}
		r.write(path)
	}
	for _, span := range syntax.Split(src, s.grammar()) {
		f := s.fragment(src, span).In(s.grammar())
		f.Within = r.within
		r.statement(ctx, f, true)
	}
	if err := r.close(); err != nil {
		return err
	}
	folders, files := s.files.permitted(ctx, r.folders), s.files.permitted(ctx, r.files)
	s.lake.ForgetRights() // the first statement asks for those of its time
	if err := s.db.Limit(ctx, folders, files); err != nil || !s.files.readOnly {
		return err
	}
	return s.db.LockOutputs(ctx)
}

// A reach is what statements name, as far as it is known before they run. What is not found costs
// little: files are refused with the cure, and those of tables come by way of the session's folder.
type reach struct {
	s              *Session
	folders, files []string
	seen           map[string]bool // tables
	macros         map[string]bool // of the statements, by their names in small letters
	within         string          // the database in use
	written        []syntax.Token  // those that are paths as they stand there
	put            string          // a path below the current folder that an expression gives
	conn           *sql.Conn       // has the variables of the statements; nil until it is needed
	sandbox        *sandbox        // has conn if some files are closed to the user; otherwise nil
}

func (r *reach) close() error {
	switch {
	case r.sandbox != nil:
		return r.sandbox.close()
	case r.conn != nil:
		return r.conn.Close()
	}
	return nil
}

// Words behind which tables and files are named, anywhere or where a query begins, and those that end
// their list.
var (
	namesFollow  = []string{"from", "join", "lateral"}
	queriesBegin = []string{"summarize", "describe", "desc", "show", "table", "pivot", "unpivot", "copy"}
	namesEnd     = []string{"select", "where", "group", "order", "having", "limit", "on", "using", "qualify", "window", "values", "set", "when", "by"}
)

// statement takes what one names. Of a text that is not the user's, a view's, that is tables alone.
func (r *reach) statement(ctx context.Context, f *stmt.Fragment, mine bool) {
	toks, last := f.Toks, len(f.Toks)-1
	switch {
	case toks[0].Is("use") && last > 1:
		r.within = toks[last-1].Text
		return
	case toks[0].Is("set") && toks[1].Is("variable"):
		defer r.set(ctx, f) // after the files that its value comes from
	case toks[0].Is("set") && toks[1].Is("file_search_path"):
		for _, dir := range strings.Split(toks[last-1].Text, ",") {
			r.folders = append(r.folders, localpath.Absolute(dir))
		}
		return
	}
	var outer []bool                // whether names stand around the parentheses
	names, first := false, false    // names stand here, and the next token begins one
	queries := map[string]bool{}    // those of WITH
	for i, t := range toks[:last] { // the last one is the end
		here := names && first
		first = t.Is(",") || t.Is("(")
		next := toks[i+1]
		switch {
		case t.Is("("):
			outer, names = append(outer, names), here
		case t.Is(")") && len(outer) > 0:
			names, outer = outer[len(outer)-1], outer[:len(outer)-1]
		case slices.ContainsFunc(namesFollow, t.Is),
			slices.ContainsFunc(queriesBegin, t.Is) && (i == 0 || toks[i-1].Is("(") || toks[i-1].Is("as")),
			t.Is("using") && slices.ContainsFunc(toks[:i], func(t syntax.Token) bool { return t.Is("merge") || t.Is("delete") }):
			names, first = true, true
		case slices.ContainsFunc(namesEnd, t.Is):
			names = false
		case next.Is("as") && toks[i+2].Is("("):
			queries[strings.ToLower(t.Text)] = true
		case mine && t.Is("macro"), mine && t.Is("function"):
			r.macros[strings.ToLower(next.Text)] = true
		case mine && i > 0 && next.Kind != syntax.ParamToken && (toks[i-1].Is("to") && toks[0].Is("copy") || toks[i-1].Is("database") || toks[i-1].Is("location")):
			r.write(f.Value(t))
		case t.IsName() && next.Is("("):
			if mine && !t.Is("unnest") && (here || r.macros[strings.ToLower(t.Text)]) {
				r.arguments(ctx, f, i+2)
			}
		case here && (!t.IsName() || t.Kind == syntax.NameToken && strings.ContainsAny(t.Text, "/.") && !next.Is(".")):
			if mine {
				r.written = append(r.written, t)
				r.read(ctx, f.Value(t))
			}
		case here:
			path, _ := f.Path(i)
			path = stmt.InLake(path)
			if mine && external.IsFileSource(path) {
				r.written = append(r.written, toks[i+2])
				r.read(ctx, path[1])
			}
			if len(path) == 2 && strings.EqualFold(path[0], "delta") {
				r.written = append(r.written, toks[i+2])
			}
			hidden := len(path) == 1 && queries[strings.ToLower(path[0])]
			if len(path) == 1 && f.Within != "" {
				r.table(ctx, []string{f.Within, path[0]}, hidden)
			}
			r.table(ctx, path, hidden)
		}
	}
}

// table takes the folder of a table, or those of the tables that a view reads. One that is not there may be made
// by then, and one that a query of WITH hides may be what that reads.
func (r *reach) table(ctx context.Context, path []string, hidden bool) {
	l, key := r.s.lake, strings.ToLower(strings.Join(path, "\x00"))
	if r.seen[key] || !l.Local && path[0] != "delta" { // objects of a store are read through links
		return
	}
	r.seen[key] = !hidden
	err := deltalake.ErrNotFound
	var t *deltalake.Table
	if !hidden {
		t, err = l.Open(ctx, path)
	}
	if v, ok := errors.AsType[*lake.ViewError](err); ok {
		if v.View.Dialect != "" {
			r.statement(ctx, stmt.New(v.View.Spark, v.View.Within).In(syntax.Spark), false)
		} else if src, err := lake.ViewText(v.View); err == nil {
			r.statement(ctx, stmt.New(src, v.View.Within), false)
		}
		return
	}
	if err == nil {
		if folder := duckscan.Folder(t.Store()); folder != "" {
			r.folders = append(r.folders, folder)
		}
	} else if at, lost := l.Location(ctx, path); lost == nil && errors.Is(err, deltalake.ErrNotFound) {
		r.folders = append(r.folders, localpath.Absolute(at))
	}
}

// read takes a file or a folder of files, or the folder in which a pattern begins: files may come while the
// statements run. A folder that has the user's home or work in it is not meant as a whole by a pattern, nor is
// one with closed tables.
func (r *reach) read(ctx context.Context, path string) {
	whole := localpath.Absolute(path)
	r.files = append(r.files, whole)
	i := strings.IndexAny(path, localpath.Wildcards)
	if i < 0 && whole != "/" {
		r.folders = append(r.folders, whole)
	}
	if i < 0 || strings.Contains(path, "://") {
		return
	}
	folder := localpath.Absolute(filepath.Dir(path[:i] + "x"))
	isOwn := localpath.Below(localpath.Absolute("."), folder) || localpath.Below(localpath.Absolute("~"), folder)
	if !isOwn && r.s.lake.MayUseFiles(ctx, folder, catalog.Select) == nil {
		r.folders = append(r.folders, folder)
		return
	}
	rows, err := r.s.db.Conn.QueryContext(ctx, "SELECT file FROM glob($p)", sql.Named("p", path))
	if err != nil {
		return
	}
	defer rows.Close()
	first := len(r.files)
	for rows.Next() {
		var file string
		if rows.Scan(&file) == nil {
			r.files = append(r.files, localpath.Absolute(file))
		}
	}
	r.s.files.checkPattern(ctx, whole, r.files[first:])
}

// write takes what a statement makes: a file, which DuckDB first writes under another name, or a folder.
func (r *reach) write(path string) {
	path = localpath.Absolute(path)
	r.files = append(r.files, path, filepath.Join(filepath.Dir(path), "tmp_"+filepath.Base(path)))
	r.folders = append(r.folders, path)
}

// arguments takes the paths among those of a call; the from-th token is the first.
func (r *reach) arguments(ctx context.Context, f *stmt.Fragment, from int) {
	depth := 0
	for i := from; f.Toks[i].Kind != syntax.EndToken && depth >= 0; i++ {
		switch t := f.Toks[i]; {
		case t.Is("("), t.Is("["), t.Is("{"):
			depth++
		case t.Is(")"), t.Is("]"), t.Is("}"):
			depth--
		}
		if depth < 0 || depth == 0 && f.Toks[i].Is(",") {
			if i > from && !slices.ContainsFunc([]string{"=", ":=", "=>"}, f.Toks[from+1].Is) { // an option has a name
				r.argument(ctx, f, from, i)
			}
			from = i + 1
		}
	}
}

// argument takes the paths that the tokens [from, to) give.
func (r *reach) argument(ctx context.Context, f *stmt.Fragment, from, to int) {
	toks, files := f.Toks[from:to], opening.MatchString(callOf(f, from))
	first := slices.IndexFunc(toks, func(t syntax.Token) bool { return t.Kind == syntax.StringToken })
	if first < 0 && !slices.ContainsFunc(toks, func(t syntax.Token) bool { return t.Kind == syntax.ParamToken }) {
		return
	}
	if !slices.ContainsFunc(toks, func(t syntax.Token) bool {
		return t.Kind != syntax.StringToken && !t.Is("[") && !t.Is("]") && !t.Is(",")
	}) {
		for _, t := range toks {
			if t.Kind == syntax.StringToken {
				if files {
					r.written = append(r.written, t)
				}
				r.read(ctx, t.Text)
			}
		}
		return
	}
	var v any
	if err := r.run(ctx, f.Part(syntax.Span{From: toks[0].From, To: toks[len(toks)-1].To}), func(text string) error {
		return r.conn.QueryRowContext(ctx, "SELECT "+text).Scan(&v)
	}); err != nil || v == nil { // it is known while the statement runs, but for how it begins
		if first >= 0 && files && wholePath(toks[first].Text) != toks[first].Text {
			r.put = toks[first].Text
		}
		if first >= 0 && strings.Trim(toks[first].Text, "/") != "" {
			r.read(ctx, toks[first].Text+"*")
		}
		return
	}
	all, ok := v.([]any)
	if !ok {
		all = []any{v}
	}
	for _, v := range all {
		if path, ok := v.(string); ok {
			if files && wholePath(path) != path {
				r.put = path
			}
			r.read(ctx, path)
		}
	}
}

// opening are the functions in FROM that are given paths.
var opening = regexp.MustCompile(`(?i)^(read_.*|parquet_.*|.*_scan|glob|sniff_csv)$`)

// callOf returns the function whose arguments the i-th token is among.
func callOf(f *stmt.Fragment, i int) string {
	for depth := 0; i > 0; i-- {
		switch before := f.Toks[i-1]; {
		case before.Is(")"):
			depth++
		case before.Is("(") && depth == 0 && i > 1:
			return f.Toks[i-2].Text
		case before.Is("("):
			depth--
		}
	}
	return ""
}

// wholePath returns a path that names the same file from every folder.
func wholePath(path string) string {
	if path == "" || path[0] == '/' || strings.HasPrefix(path, "file:") {
		return path
	}
	return localpath.Absolute(path)
}

// rooted writes a query so that it reads the same files from every folder.
func (s *Session) rooted(ctx context.Context, f *stmt.Fragment) (string, error) {
	r := &reach{s: s, seen: map[string]bool{}, macros: map[string]bool{}}
	r.statement(ctx, stmt.New(f.Src, "").In(f.Grammar()), true)
	if err := r.close(); err != nil {
		return "", err
	}
	if r.put != "" {
		return "", fmt.Errorf("a view is read from other folders, too, and %s is a path from this one: write the whole path, which begins with /", r.put)
	}
	return sqltext.RewriteIn(f.Grammar(), f.Src, func(t syntax.Token, written string) string {
		if (t.Kind == syntax.StringToken || t.Kind == syntax.NameToken) && strings.ContainsAny(t.Text, "/.") && slices.Contains(r.written, t) {
			if whole := wholePath(t.Text); whole != t.Text && t.Kind == syntax.StringToken {
				return syntax.QuoteString(whole, f.Grammar())
			} else if whole != t.Text {
				return syntax.QuoteName(whole, f.Grammar())
			}
		}
		return written
	}), nil
}

// set gives a variable its value, which may be the name of a file. One that comes from tables has none yet.
func (r *reach) set(ctx context.Context, f *stmt.Fragment) {
	_ = r.run(ctx, f, func(text string) error {
		_, err := r.conn.ExecContext(ctx, text)
		if err == nil && r.sandbox != nil {
			r.sandbox.variables = append(r.sandbox.variables, text)
		}
		return err
	})
}

// run gives a part of a statement to a connection that has the statements' variables.
func (r *reach) run(ctx context.Context, f *stmt.Fragment, do func(text string) error) (err error) {
	mayRead := func(t syntax.Token) bool { return t.Is("from") }
	if r.sandbox != nil && (r.conn == nil || slices.ContainsFunc(f.Toks, mayRead)) {
		err := r.sandbox.reopen(ctx, r.s.opts, r.s.files.permitted(ctx, r.folders), r.s.files.permitted(ctx, r.files))
		r.conn = r.sandbox.db.Conn
		if err != nil {
			return err
		}
	}
	if r.conn == nil {
		if r.conn, err = r.s.db.NewConn(ctx); err != nil {
			return err
		}
	}
	if err := r.s.spell(ctx, f); err != nil {
		return err
	}
	text, _, err := f.Translate(nil)
	if err != nil {
		return err
	}
	return do(text)
}
