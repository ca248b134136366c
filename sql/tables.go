package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// shownAt is the version of a table that a view of DuckDB's gives. It is zero for other views.
type shownAt struct {
	table   *deltalake.Table
	version int64
}

// tables returns what a query names as tables.
func (s *Session) tables(ctx context.Context, text string, f *stmt.Fragment) (refs []stmt.Ref, err error) {
	top, err := s.db.SyntaxTree(ctx, text)
	if err != nil {
		return nil, err
	}
	if top["error"] == true {
		if sub, _ := top["error_subtype"].(string); sub == "SYNTAX_ERROR" {
			return nil, nil // DuckDB says it better when it runs the query
		}
		if a, b := queryIn(text); b > a {
			refs, err := s.tables(ctx, text[a:b], f)
			for i := range refs {
				// A view stays longer than the files that its rows are in now.
				refs[i].Filter, refs[i].Counting, refs[i].Usage = nil, nil, nil
				if refs[i].To > 0 {
					refs[i].From, refs[i].To = refs[i].From+a, refs[i].To+a
				}
			}
			if err != nil || refs != nil {
				return refs, err
			}
		}
		return placed(f, f.Paths(), text), nil // PIVOT and its like
	}
	var walk func(x any, with []string) // with are the names that queries of WITH have there
	walk = func(x any, with []string) {
		switch x := x.(type) {
		case []any:
			for _, e := range x {
				walk(e, with)
			}
		case map[string]any:
			if x["type"] == "SELECT_NODE" {
				prune.Spread(x, len(s.kept) > 0)
			}
			if table, ok := x["from_table"].(map[string]any); ok && x["type"] == "SELECT_NODE" {
				table["weir_counting"] = prune.CountingOf(x, text)
				prune.NoteUsage(x, table)
			}
			named, _ := x["cte_map"].(map[string]any)
			for _, e := range prune.AnyList(named["map"]) { // each sees those before it, and itself where it is recursive
				e, _ := e.(map[string]any)
				name, _ := e["key"].(string)
				inner := with
				if text := sqltext.JSON(e["value"]); strings.Contains(text, `"RECURSIVE_CTE_NODE"`) {
					inner = append(with[:len(with):len(with)], strings.ToLower(name))
				}
				walk(e["value"], inner)
				with = append(with[:len(with):len(with)], strings.ToLower(name))
			}
			if x["type"] == "BASE_TABLE" || x["type"] == "SHOW_REF" && sqltext.JSON(x["table_name"]) != `""` {
				if t := refOf(x, text); len(t.Path) > 1 || !slices.Contains(with, strings.ToLower(t.Path[0])) {
					said := len(t.Path)
					t.Path = stmt.InLake(t.Path)
					t.Top = len(t.Path) < said
					refs = append(refs, t)
				}
			}
			for k, e := range x {
				if k != "cte_map" {
					walk(e, with)
				}
			}
		}
	}
	for _, statement := range prune.AnyList(top["statements"]) {
		f.Filter.Restrict(statement)
		walk(statement, nil)
	}
	return placed(f, refs, text), nil
}

// queryIn returns where the query is in a COPY (query) TO, or a CREATE TEMP TABLE or VIEW … AS query.
func queryIn(text string) (from, to int) {
	toks, depth := sqltext.Lex(text), 0
	for i, t := range toks {
		switch {
		case t.Is("("):
			depth++
		case t.Is(")"):
			if depth--; depth == 0 && toks[0].Is("copy") && toks[1].Is("(") {
				return toks[1].To, t.From
			}
		case t.Is("as") && depth == 0 && toks[0].Is("create"):
			return t.To, len(text)
		}
		if i == 1 && depth == 0 && toks[0].Is("copy") {
			return 0, 0
		}
	}
	return 0, 0
}

// placed says of tables without a database where the text names them, as far as DuckDB did not: behind words
// that tables follow. Without a database in use nobody needs to know.
func placed(f *stmt.Fragment, refs []stmt.Ref, text string) []stmt.Ref {
	if f.Within == "" || !slices.ContainsFunc(refs, func(r stmt.Ref) bool { return r.To == 0 }) {
		return refs
	}
	toks, with := sqltext.Lex(text), []string{} // names that queries of WITH have
	for i := 1; i < len(toks)-1; i++ {
		t, before := toks[i], toks[i-1]
		if toks[i+1].Is("as") && toks[i+2].Is("(") && !before.Is("from") {
			with = append(with, strings.ToLower(t.Text))
		}
		if !t.IsName() || slices.Contains(with, strings.ToLower(t.Text)) || toks[i+1].Is(".") || toks[i+1].Is("(") || !slices.ContainsFunc([]string{"from", "join", "pivot", "unpivot", "summarize", "describe", "desc", "show", "table", "copy"}, before.Is) {
			continue
		}
		if before.Is("table") && toks[0].Is("create") { // that is its own name
			continue
		}
		if before.Is("from") && (i > 1 && toks[i-2].Is("distinct") || i > 2 && toks[i-3].Is("(")) { // IS DISTINCT FROM, extract(day FROM …)
			continue
		}
		if k := slices.IndexFunc(refs,
			func(r stmt.Ref) bool { return r.To == 0 && len(r.Path) == 1 && strings.EqualFold(r.Path[0], t.Text) }); k >= 0 {
			refs[k].From, refs[k].To = t.From, t.To
		}
	}
	return refs
}

// refOf reads a table in FROM.
func refOf(x map[string]any, text string) (t stmt.Ref) {
	for _, part := range []string{"catalog_name", "schema_name", "table_name"} {
		if name, _ := x[part].(string); name != "" {
			t.Path = append(t.Path, name)
		}
	}
	t.Filter = prune.WhereOf(x)
	t.Counting, _ = x["weir_counting"].(*prune.Counting)
	t.Usage, _ = x["weir_usage"].(*prune.Usage)
	from, _ := x["query_location"].(float64)
	if from < float64(len(text)) {
		t.From = int(from)
		t.To = behind(text, t.From, len(t.Path))
	}
	return t
}

// behind returns where a name of some parts ends that begins at from.
func behind(text string, from, parts int) int {
	end, tokens := from, 2*parts-1 // with the dots between them
	for t := range syntax.Tokens(text[from:], syntax.DuckDB) {
		end, tokens = from+t.To, tokens-1
		if tokens == 0 {
			break
		}
	}
	return end
}

// show makes a table of the lake a view. What is no table there is left to DuckDB: it may
// be a view of the session, a file or a part of the query.
func (s *Session) show(ctx context.Context, t stmt.Ref) error {
	switch {
	case t.Version == stmt.RoutineVersion:
		return s.routines.show(ctx, t)
	case strings.HasPrefix(t.Version, stmt.FeedPrefix):
		text, err := s.external.FeedQuery(ctx, t)
		if err != nil {
			return err
		}
		return s.declare(ctx, t, text, shownAt{})
	case t.IsFiles():
		rows, err := s.external.ReadFiles(ctx, t)
		if err != nil {
			return err
		}
		return s.declare(ctx, t, "SELECT * FROM "+rows.From, shownAt{})
	case t.Version == "" && external.IsFileSource(t.Path):
		rows, err := s.external.Named(ctx, t.Path)
		if err != nil {
			return err
		}
		return s.declare(ctx, t, "SELECT * FROM "+rows.From, shownAt{})
	}
	s.db.Scanner.Begin(ctx)
	if t.Version == "" && s.declared.has(t.String()) {
		return s.declared.show(ctx, t)
	}
	if len(t.Path) == 1 && t.Version == "" && strings.ContainsAny(t.Path[0], "/.") {
		if !strings.HasSuffix(strings.ToLower(t.Path[0]), ".avro") {
			return nil // a file
		}
		text, err := s.external.Avro(ctx, t.Path[0], len(s.views))
		if err != nil {
			return err
		}
		return s.declare(ctx, t, text, shownAt{})
	}
	tbl, snap, err := s.lake.Snapshot(ctx, t)
	var granted []string
	if err == nil {
		granted, err = s.lake.GrantedColumns(ctx, t.Path, snap.Schema())
	} else if errors.As(err, new(*lake.ViewError)) || errors.As(err, new(*lake.NotDeltaError)) ||
		errors.As(err, new(*catalog.DeniedError)) && !t.Guessed { // so that the refusal is observed
		err = cmp.Or(s.lake.May(ctx, t.Path, catalog.Select), err)
	}
	if errors.As(err, new(*catalog.DeniedError)) && t.Version == "" && len(t.Path) == 1 {
		if hidden, herr := s.db.HasTemporary(ctx, t.Path[0]); t.Guessed || hidden || herr != nil {
			return herr // the session's own, or no table at all
		}
	}
	if errors.Is(err, deltalake.ErrNotFound) && t.Version == "" {
		if _, ok := s.views[t.View()]; ok { // another session dropped it
			return s.forget(ctx, t.Path)
		}
		return nil
	}
	if other, ok := errors.AsType[*lake.NotDeltaError](err); ok && t.Version == "" {
		return s.showHive(ctx, other.Table, t, nil)
	}
	if v, ok := errors.AsType[*lake.ViewError](err); ok && t.Version == "" {
		if s.barrier.isolates(v) {
			return s.barrier.showView(ctx, stmt.Ref{Path: t.Path, Twin: t.Twin}, v)
		}
		return s.showView(ctx, t, v.View, stmt.Ref{Path: t.Path, Twin: t.Twin})
	}
	if errors.As(err, new(*catalog.DeniedError)) {
		return err
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", t, err)
	}
	s.scans, s.read = append(s.scans, prune.Scan{Table: t.String(), Files: snap.NumFiles(), Of: snap.NumFiles(),
		Bytes: snap.SizeBytes(), Whole: snap.SizeBytes(), Partitions: false}), s.read+snap.SizeBytes()
	if t.Version == "" && snap == s.lake.Pinned(tbl) { // A path may name an earlier version.
		s.lake.NoteRead(tbl, snap, t.Within)
	}
	if granted != nil {
		return s.barrier.showColumns(ctx, stmt.Ref{Path: t.Path, Version: t.Version, Twin: t.Twin}, snap, granted)
	}
	at := shownAt{tbl, snap.Version()}
	if s.views[t.View()] == at {
		return nil
	}
	if err := snap.CheckRetained(ctx, snap.AllFiles()); err != nil {
		return fmt.Errorf("table %s: %w", t, err)
	}
	text, err := s.db.ViewOf(ctx, tbl, snap, nil)
	if err != nil {
		return fmt.Errorf("table %s: %w", t, err)
	}
	return s.declare(ctx, t, text, at)
}

// declare makes a view of DuckDB's under a table's name.
func (s *Session) declare(ctx context.Context, t stmt.Ref, text string, at shownAt) error {
	name := t.View()
	schema, _, _ := strings.Cut(name, `".`)
	if schema != `"main` {
		if err := s.db.Exec(ctx, duck.Query{Text: "CREATE SCHEMA IF NOT EXISTS " + schema + `"`}); err != nil {
			return err
		}
	}
	if err := s.db.Exec(ctx, duck.Query{Text: "CREATE OR REPLACE VIEW " + name + " AS " + text}); err != nil {
		return fmt.Errorf("table %s: %w", t, err)
	}
	s.views[name] = at
	return nil
}

var (
	missing   = regexp.MustCompile(`Table with name (.+?) does not exist`)
	lacking   = regexp.MustCompile(`Values list "([^"]+)" does not have a column named "([^"]+)"`)
	ungranted = regexp.MustCompile(`^Invalid Input Error: (permission denied for column .*)`)
	barred    = regexp.MustCompile(`Cannot access (?:file|directory) "(.+?)" - file system operations are disabled`)
)

// explain says of an error of DuckDB's what helps with a lake.
func (s *Session) explain(err error) error {
	if err == nil {
		return nil
	}
	if cause := s.db.Scanner.Failure(); cause != nil {
		return cause
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		e.Msg = s.db.Scanner.WithFileNames(e.Msg)
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok && strings.Contains(e.Msg, "IN/ANY/ALL clause") {
		return &duckdb.Error{Type: e.Type, Msg: strings.Replace(e.Msg, "an explicit cast is required", "say the type of a list, as in = any(:ids::int[])", 1)}
	}
	if m := ungranted.FindStringSubmatch(err.Error()); m != nil {
		return result.Refused("%s", m[1])
	}
	if m := barred.FindStringSubmatch(err.Error()); m != nil && s.db.Limited {
		return s.files.whyBarred(context.Background(), m[1])
	} else if m != nil {
		if err := s.lake.WhyUnreadable(context.Background(), m[1]); err != nil {
			return err
		}
		return &duckdb.Error{Type: duckdb.ErrorTypePermission, Msg: m[1] + " is outside of what this server reads, its lake: weir sql on your own machine reads files that you name"}
	}
	if m := lacking.FindStringSubmatch(err.Error()); m != nil {
		names := s.lake.ColumnNames()
		if near := dataflow.Nearest(m[2], names); near != "" && !strings.EqualFold(near, m[2]) {
			return &duckdb.Error{Type: duckdb.ErrorTypeBinder, Msg: fmt.Sprintf("%s has no column %s: did you mean %s?", m[1], m[2], near)}
		}
	}
	m := missing.FindStringSubmatch(err.Error())
	if m == nil {
		return duck.WithHint(err)
	}
	name := strings.ReplaceAll(m[1], `"`, "")
	for _, t := range s.named {
		if strings.EqualFold(t.Path[len(t.Path)-1], name) { // DuckDB may leave out the database
			name = t.String()
		}
	}
	if files, err := filepath.Glob(name); err == nil && len(files) > 0 && !s.opts.Confined {
		return fmt.Errorf("the name of %[1]s does not say what it holds: read_csv(%[2]s) reads it as CSV, read_json and read_parquet as those", name, sqltext.Literal(name))
	}
	return s.lake.Unknown(name)
}
