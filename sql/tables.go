package sql

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
)

// A ref is a table as a statement names it, perhaps at a version or a time.
type ref struct {
	path    []string
	version string // as in v12, or a time; "": the newest
	twin    int    // how many tables the session knew before whose names differ in the case of letters alone

	from, to int             // where a text names it; 0, 0: nobody knows
	top      bool            // it says default, or main
	guessed  bool            // it may be the name of a column or a function
	filter   *filter         // what its rows must pass; nil: nobody knows
	counting *counting       // nil if the query does more than count its rows
	within   *deltalake.Expr // what is understood of filter; nil: all rows may be read
}

// shownAt is the version of a table that a view of DuckDB's gives. It is zero for other views.
type shownAt struct {
	table   *deltalake.Table
	version int64
}

// view returns the name under which DuckDB knows the table.
func (r ref) view() string {
	parts := r.path
	if len(parts) == 1 {
		parts = []string{"main", parts[0]}
	}
	schema, table := strings.Join(parts[:len(parts)-1], "."), parts[len(parts)-1]
	if r.version != "" {
		schema += "@" + r.version
	}
	if r.twin > 0 {
		schema += fmt.Sprintf(" (%d)", r.twin+1)
	}
	return ident(schema) + "." + ident(table)
}

// inLake returns the path of a table below the lake, which is its own database default, or
// main.
func inLake(path []string) []string {
	if len(path) == 2 && (strings.EqualFold(path[0], catalog.Default) || strings.EqualFold(path[0], "main")) {
		return path[1:]
	}
	return path
}

// perStatement reports whether the ref is a function or a change feed, which DuckDB knows only for one statement.
func (r ref) perStatement() bool {
	return r.version == routineVersion || strings.HasPrefix(r.version, feedPrefix)
}

func (r ref) String() string { return strings.Join(r.path, ".") }

// tables returns what a query names as tables.
func (s *Session) tables(ctx context.Context, text string, f *fragment) (refs []ref, err error) {
	var tree any
	if err := s.conn.QueryRowContext(ctx, "SELECT json_serialize_sql($q)", sql.Named("q", text)).Scan(&tree); err != nil {
		return nil, err
	}
	top, _ := tree.(map[string]any)
	if top["error"] == true {
		if sub, _ := top["error_subtype"].(string); sub == "SYNTAX_ERROR" {
			return nil, nil // DuckDB says it better when it runs the query
		}
		if a, b := queryIn(text); b > a {
			refs, err := s.tables(ctx, text[a:b], f)
			for i := range refs {
				refs[i].filter, refs[i].counting = nil, nil // a view stays longer than the files that its rows are in now
				if refs[i].to > 0 {
					refs[i].from, refs[i].to = refs[i].from+a, refs[i].to+a
				}
			}
			if err != nil || refs != nil {
				return refs, err
			}
		}
		return f.placed(f.paths(), text), nil // PIVOT and its like
	}
	var walk func(x any, with []string) // with are the names that queries of WITH have there
	walk = func(x any, with []string) {
		switch x := x.(type) {
		case []any:
			for _, e := range x {
				walk(e, with)
			}
		case map[string]any:
			if x["type"] == "SELECT_NODE" && x["where_clause"] != nil {
				spread(x["from_table"], x["where_clause"])
			}
			if table, ok := x["from_table"].(map[string]any); ok && x["type"] == "SELECT_NODE" {
				table["weir_counting"] = countingOf(x, text)
			}
			named, _ := x["cte_map"].(map[string]any)
			for _, e := range anyList(named["map"]) { // each sees those before it, and itself where it is recursive
				e, _ := e.(map[string]any)
				name, _ := e["key"].(string)
				inner := with
				if text := plain(e["value"]); strings.Contains(text, `"RECURSIVE_CTE_NODE"`) {
					inner = append(with[:len(with):len(with)], strings.ToLower(name))
				}
				walk(e["value"], inner)
				with = append(with[:len(with):len(with)], strings.ToLower(name))
			}
			if x["type"] == "BASE_TABLE" || x["type"] == "SHOW_REF" && plain(x["table_name"]) != `""` {
				if t := refOf(x, text); len(t.path) > 1 || !slices.Contains(with, strings.ToLower(t.path[0])) {
					said := len(t.path)
					t.path = inLake(t.path)
					t.top = len(t.path) < said
					refs = append(refs, t)
				}
			}
			for k, e := range x {
				if k != "cte_map" && k != "weir_where" {
					walk(e, with)
				}
			}
		}
	}
	walk(top["statements"], nil)
	return f.placed(refs, text), nil
}

// queryIn returns where the query is in a COPY (query) TO, or a CREATE TEMP TABLE or VIEW … AS query.
func queryIn(text string) (from, to int) {
	toks, depth := lex(text), 0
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
func (f *fragment) placed(refs []ref, text string) []ref {
	if f.within == "" || !slices.ContainsFunc(refs, func(r ref) bool { return r.to == 0 }) {
		return refs
	}
	toks, with := lex(text), []string{} // names that queries of WITH have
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
		if k := slices.IndexFunc(refs, func(r ref) bool { return r.to == 0 && len(r.path) == 1 && strings.EqualFold(r.path[0], t.Text) }); k >= 0 {
			refs[k].from, refs[k].to = t.From, t.To
		}
	}
	return refs
}

// refOf reads a table in FROM.
func refOf(x map[string]any, text string) (t ref) {
	for _, part := range []string{"catalog_name", "schema_name", "table_name"} {
		if name, _ := x[part].(string); name != "" {
			t.path = append(t.path, name)
		}
	}
	if where := x["weir_where"]; where != nil {
		alias, _ := x["alias"].(string)
		t.filter = &filter{where, cmp.Or(alias, t.path[len(t.path)-1])}
	}
	t.counting, _ = x["weir_counting"].(*counting)
	from, _ := x["query_location"].(float64)
	if from < float64(len(text)) {
		t.from = int(from)
		t.to = behind(text, t.from, len(t.path))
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
func (s *Session) show(ctx context.Context, t ref) error {
	switch {
	case t.version == routineVersion:
		return s.routines.show(ctx, t)
	case strings.HasPrefix(t.version, feedPrefix):
		return s.external.showFeed(ctx, t)
	case t.version == "" && isFileSource(t.path):
		return s.external.showFiles(ctx, t)
	}
	s.scratch.scanner.Begin(ctx)
	if t.version == "" && s.declared.has(t.String()) {
		return s.declared.show(ctx, t)
	}
	if len(t.path) == 1 && t.version == "" && strings.ContainsAny(t.path[0], "/.") {
		if !strings.HasSuffix(strings.ToLower(t.path[0]), ".avro") {
			return nil // a file
		}
		text, err := s.avro(ctx, t.path[0])
		if err != nil {
			return err
		}
		return s.declare(ctx, t, text, shownAt{})
	}
	tbl, snap, err := s.lake.snapshot(ctx, t)
	if err == nil || errors.As(err, new(*viewError)) || errors.As(err, new(*notDeltaError)) {
		err = cmp.Or(s.lake.may(ctx, t.path, catalog.Select), err)
	}
	if errors.As(err, new(*catalog.DeniedError)) && t.version == "" && len(t.path) == 1 {
		if hidden, herr := s.hides(ctx, t.path[0]); t.guessed || hidden || herr != nil {
			return herr // the session's own, or no table at all
		}
	}
	if errors.Is(err, deltalake.ErrNotFound) && t.version == "" {
		if _, ok := s.views[t.view()]; ok { // another session dropped it
			return s.forget(ctx, t.path)
		}
		return nil
	}
	if other, ok := errors.AsType[*notDeltaError](err); ok && t.version == "" {
		return showHive(ctx, s, other.table, t, nil)
	}
	if v, ok := errors.AsType[*viewError](err); ok && t.version == "" {
		return s.showView(ctx, t, v.view)
	}
	if errors.As(err, new(*catalog.DeniedError)) {
		return err
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", t, err)
	}
	s.scans, s.read = append(s.scans, scan{t.String(), snap.NumFiles(), snap.NumFiles(), snap.SizeBytes(), snap.SizeBytes(), false}), s.read+snap.SizeBytes()
	if t.version == "" {
		s.lake.reads.note(tbl, snap, t.within)
	}
	at := shownAt{tbl, snap.Version()}
	if s.views[t.view()] == at {
		return nil
	}
	text, err := s.viewOf(ctx, tbl, snap, nil)
	if err != nil {
		return fmt.Errorf("table %s: %w", t, err)
	}
	return s.declare(ctx, t, text, at)
}

// declare makes a view of DuckDB's under a table's name.
func (s *Session) declare(ctx context.Context, t ref, text string, at shownAt) error {
	name := t.view()
	schema, _, _ := strings.Cut(name, `".`)
	if err := s.exec(ctx, query{text: "CREATE SCHEMA IF NOT EXISTS " + schema + `"`}); err != nil {
		return err
	}
	if err := s.exec(ctx, query{text: "CREATE OR REPLACE VIEW " + name + " AS " + text}); err != nil {
		return fmt.Errorf("table %s: %w", t, err)
	}
	s.views[name] = at
	return nil
}

var (
	missing = regexp.MustCompile(`Table with name (.+?) does not exist`)
	lacking = regexp.MustCompile(`Values list "([^"]+)" does not have a column named "([^"]+)"`)
	barred  = regexp.MustCompile(`Cannot access (?:file|directory) "(.+?)" - file system operations are disabled`)
)

// explain says of an error of DuckDB's what helps with a lake.
func (s *Session) explain(err error) error {
	if err == nil {
		return nil
	}
	if cause := s.scratch.scanner.Failure(); cause != nil {
		return cause
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		e.Msg = s.scratch.scanner.WithFileNames(e.Msg)
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok && strings.Contains(e.Msg, "IN/ANY/ALL clause") {
		return &duckdb.Error{Type: e.Type, Msg: strings.Replace(e.Msg, "an explicit cast is required", "say the type of a list, as in = any(:ids::int[])", 1)}
	}
	if m := barred.FindStringSubmatch(err.Error()); m != nil && s.limited {
		return closed(m[1])
	} else if m != nil {
		if err := s.lake.shut(context.Background(), m[1]); err != nil {
			return err
		}
		return &duckdb.Error{Type: duckdb.ErrorTypePermission, Msg: m[1] + " is outside of what this server reads, its lake: weir sql on your own machine reads files that you name"}
	}
	if m := lacking.FindStringSubmatch(err.Error()); m != nil {
		var names []string
		for _, t := range s.lake.now {
			for _, f := range t.Latest().Schema().Fields {
				names = append(names, f.Name)
			}
		}
		slices.Sort(names)
		if near := dataflow.Nearest(m[2], names); near != "" && !strings.EqualFold(near, m[2]) {
			return &duckdb.Error{Type: duckdb.ErrorTypeBinder, Msg: fmt.Sprintf("%s has no column %s: did you mean %s?", m[1], m[2], near)}
		}
	}
	m := missing.FindStringSubmatch(err.Error())
	if m == nil {
		return hinted(err)
	}
	name := strings.ReplaceAll(m[1], `"`, "")
	for _, t := range s.named {
		if strings.EqualFold(t.path[len(t.path)-1], name) { // DuckDB may leave out the database
			name = t.String()
		}
	}
	if files, err := filepath.Glob(name); err == nil && len(files) > 0 && !s.opts.Confined {
		return fmt.Errorf("the name of %[1]s does not say what it holds: read_csv(%[2]s) reads it as CSV, read_json and read_parquet as those", name, literal(name))
	}
	return s.lake.unknown(name)
}

// A NoTableError names a table that there is not, and the cure.
type NoTableError struct{ text string }

func (e *NoTableError) Error() string { return e.text }

// unknown is the error for a name that no table has.
func (l *lake) unknown(name string) error { return &NoTableError{l.lacks(name)} }

func (l *lake) lacks(name string) string {
	ctx := context.Background()
	all, err := l.list(ctx)
	if err != nil && l.look(ctx) == nil { // nobody knows who asks
		all, err = l.listOf(ctx, func(n string) bool {
			database, _ := inCatalog(strings.Split(n, "."))
			return !l.guard.rights.Binds(database)
		})
	}
	if len(all) == 0 && err == nil && l.look(ctx) == nil && len(l.guard.rights.Databases) > 0 {
		return fmt.Sprintf("there is no table %s in %s, nor any other that is open to you", name, l.shown())
	}
	if err != nil || len(all) == 0 {
		return fmt.Sprintf("there is no table %s, nor any other in %s: --lake says where tables are", name, l.shown())
	}
	if slices.Contains(all, name) {
		return fmt.Sprintf("%s is a table in a folder of that very name, with dots: delta.`%s` names it", name, l.root+"/"+name)
	}
	if near := dataflow.Nearest(name, all); near != "" {
		return fmt.Sprintf("there is no table %s in %s: did you mean %s?", name, l.shown(), near)
	}
	return fmt.Sprintf("there is no table %s in %s: SHOW TABLES lists them", name, l.shown())
}

// plain writes a value of DuckDB's as JSON.
func plain(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return string(b)
}
