package pgwire

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// A request is a statement on its way to the session.
type request struct {
	text   string
	params []param
	dry    bool // it is only described, and must have no effect
	native bool // it is in DuckDB's dialect, whatever the connection's is

	// Set by translated:
	grammar syntax.Dialect
	catalog bool // it queries PostgreSQL's catalog
}

// translated replaces what a statement has of PostgreSQL, and calls use while the session is ready for the result.
// Drivers write their catalog queries without knowing the connection's dialect, so those are always DuckDB's.
func (c *conn) translated(ctx context.Context, r request, use func(request) error) error {
	err := c.translatedOnce(ctx, r, use)
	if !errors.Is(err, sql.ErrRightsChanged) || !c.sql.Releasable() {
		return err
	}
	if err := c.engine.release(); err != nil {
		return err
	}
	return c.translatedOnce(ctx, r, use)
}

func (c *conn) translatedOnce(ctx context.Context, r request, use func(request) error) (err error) {
	if r.dry {
		c.activity.begin(r.text)
	}
	if shownName(r.text) == "all" {
		r.text, r.native = "SELECT name, setting, '' AS description FROM pg_settings", true
	}
	r.grammar = c.settings.grammar
	if err := c.engine.admit(ctx, c.engine.laneOf(r)); err != nil {
		return err
	}
	finish := func() (err error) {
		if r.grammar == syntax.DuckDB && !r.catalog && !r.native {
			if r.text, err = c.withPostgresExpressions(ctx, r); err != nil {
				return err
			}
		}
		return use(r)
	}
	w := newRewriter(c, r)
	if w.stored() {
		return finish()
	}
	r.catalog = w.asksCatalog()
	if r.grammar != syntax.DuckDB && (r.native || r.catalog && sql.Command(r.text, r.grammar) == "SELECT") {
		r.grammar = syntax.DuckDB
		w = newRewriter(c, r)
	}
	w.catalog = r.catalog && r.grammar == syntax.DuckDB
	if err := w.rewrite(ctx); err != nil {
		return err
	}
	r.text = w.String()
	if w.catalog || w.macros {
		defer func() { err = c.catalog.finish(err) }()
		if err := c.catalog.prepare(ctx, r.text, c, !r.dry); err != nil {
			return err
		}
	}
	if r.grammar == syntax.DuckDB && c.settings.grammar != syntax.DuckDB {
		if _, err := c.sql.SetDialect(sql.Dialects[0]); err != nil {
			return err
		}
		defer func() {
			_, back := c.sql.SetDialect(c.settings.dialect())
			err = errors.Join(err, back)
		}()
	}
	if r.grammar == syntax.DuckDB {
		r.text = withDeltaTypes(r.text)
	}
	return finish()
}

// A rewriter translates one statement. Outside of catalog queries it touches only calls of PostgreSQL's functions and
// bytea literals.
type rewriter struct {
	*editor
	request
	c               *conn
	table, selected []bool // as editor.places tells them

	macros bool // the statement calls functions of catalog.sql
}

func newRewriter(c *conn, r request) *rewriter {
	w := &rewriter{editor: newEditor(r.text, r.grammar), request: r, c: c}
	w.table, w.selected = w.places()
	return w
}

// stored reports whether the statement defines a view or function of the lake. Its names are kept as written,
// because its readers have neither this connection's values nor its catalog.
func (w *rewriter) stored() bool {
	return w.is(0, "create", "alter") && (w.is(1, "view", "function") || w.is(1, "or") && w.is(3, "view", "function"))
}

// systemName reads the name that begins at the i-th token. schema is pg_catalog, information_schema or empty.
func (w *rewriter) systemName(i int) (schema, name string, last int) {
	if w.is(i-1, ".") {
		return "", "", i
	}
	at := i
	if w.name(i) == sql.Catalog && w.is(i+1, ".") {
		at += 2
	}
	if schema = w.name(at); (schema == "pg_catalog" || schema == "information_schema") && w.is(at+1, ".") {
		return schema, w.name(at + 2), at + 2
	}
	return "", w.name(i), i
}

// relation returns the table of catalog.sql that the name at the i-th token stands for, or "".
func (w *rewriter) relation(i int) string {
	schema, name, last := w.systemName(i)
	full := "pgc." + name
	if schema == "information_schema" {
		full = "pgi." + name
	} else if !strings.HasPrefix(name, "pg_") || schema == "" && (!w.table[i] || w.is(last+1, ".")) {
		return ""
	}
	if kind := definitions()[full].kind; kind != "TABLE" && kind != "VIEW" {
		return ""
	}
	return full
}

func (w *rewriter) asksCatalog() bool {
	for i := range w.toks {
		schema, name, last := w.systemName(i)
		if name == "" {
			continue
		}
		if schema == "pg_catalog" || w.relation(i) != "" || w.is(i-1, "::") && (name == "regclass" || name == "regtype") ||
			w.is(last+1, "(") && (strings.HasPrefix(name, "pg_") || strings.HasPrefix(name, "to_reg")) && definitions()["pgc."+name].kind == "MACRO" {
			return true
		}
	}
	return false
}

func (w *rewriter) rewrite(ctx context.Context) error {
	for i := 0; i < len(w.toks)-1; i++ {
		if w.catalog {
			w.functionID(i)
		}
		schema, name, last := w.systemName(i)
		if name == "" {
			continue
		}
		value, end, err := w.sessionValue(ctx, name, i, last)
		switch {
		case err != nil:
			return err
		case value != "":
			w.replace(i, end, value)
			w.label(i, end, name)
			last = end
		case name == "pg_terminate_backend" && w.is(last+1, "("):
			return faultf("0A000", "this server has no pg_terminate_backend: pg_cancel_backend ends a connection's statement")
		case w.grammar != syntax.DuckDB:
		case name == "bytea" && w.is(i-1, "::") && w.at(i-2).Kind == syntax.StringToken:
			if raw, err := byteaOf(w.at(i - 2).Text); err == nil && strings.HasPrefix(w.at(i-2).Text, `\x`) { // DuckDB reads only one byte as hex
				w.replace(i-2, last, fmt.Sprintf("unhex('%x')", raw))
			}
		case w.is(last+1, "(") && dateFunctions[name][0] != "":
			if err := w.dateCall(name, i, last); err != nil {
				return err
			}
		case w.is(last+1, "(") && w.callsMacro(name, i, last):
			w.replace(i, last, "pgc."+name)
			w.label(i, closing(w.toks, last+1), name)
			w.macros = true
		case w.catalog:
			last = w.catalogName(schema, name, i, last)
		}
		i = last
	}
	return nil
}

// callsMacro reports whether a name before a parenthesis is a function of catalog.sql.
func (w *rewriter) callsMacro(name string, first, last int) bool {
	if name == "format" && (!w.catalog || !strings.Contains(w.at(last+2).Text, "%")) { // DuckDB's has braces
		return false
	}
	return definitions()["pgc."+name].kind == "MACRO" && !w.is(first-1, "table", "into", "exists", "macro", "function", "view")
}

// label names a column after its function, as PostgreSQL does, if the tokens are a whole item of a select list.
func (w *rewriter) label(first, last int, name string) {
	if w.selected[first] && (w.is(last+1, ",", "from") || w.at(last+1).Kind == syntax.EndToken) {
		w.out[last] += " AS " + syntax.QuoteName(name, w.grammar)
	}
}

// constant returns the value of the i-th token, if it is a literal or a parameter.
func (w *rewriter) constant(i int) (string, bool) {
	t := w.at(i)
	if n := position(t); n > 0 && n <= len(w.params) {
		text, _ := w.params[n-1].value.(string)
		return text, true
	}
	return t.Text, t.Kind == syntax.StringToken || t.Is("true") || t.Is("false")
}

// sessionValue returns the literal for a function of the connection's state, and its last token. It is empty for
// other names.
func (w *rewriter) sessionValue(ctx context.Context, name string, first, last int) (literal string, end int, err error) {
	empty := w.is(last+1, "(") && w.is(last+2, ")")
	keyword := w.at(last).Kind == syntax.WordToken && !w.is(first-1, "as") && !w.is(last+1, ".", "(")
	value, end := "", last
	if empty {
		end += 2
	}
	switch {
	case name == "version" && empty:
		value = "PostgreSQL " + serverVersion + " (Weir)"
	case name == "pg_backend_pid" && empty:
		return fmt.Sprint(w.c.id), end, nil
	case name == "current_database" && empty && w.grammar == syntax.DuckDB, name == "current_catalog" && (empty || keyword):
		value = sql.Catalog
	case name == "current_schema" && (empty || keyword):
		value = w.c.sql.Within()
	case name == "current_schemas" && w.is(last+1, "(") && w.is(last+2, "true", "false") && w.is(last+3, ")"):
		if w.is(last+2, "true") {
			value = "'pg_catalog', "
		}
		return "array(" + value + syntax.QuoteString(w.c.sql.Within(), w.grammar) + ")", last + 3, nil
	case (name == "current_user" || name == "session_user" || name == "current_role" || name == "user" && w.catalog) && (empty || keyword):
		value = w.c.settings.user
	case name == "current_setting" && w.is(last+1, "(") && (w.is(last+3, ")", ",") || w.is(last+3, "::") && w.is(last+5, ")")):
		setting, _ := w.constant(last + 2)
		known := false
		value, known = w.c.settings.get(folded(setting))
		end = closing(w.toks, last+1)
		if !known && w.is(last+3, ",") && w.is(last+4, "true") {
			return "CAST(NULL AS STRING)", end, nil
		} else if !known && (!w.dry || position(w.at(last+2)) == 0) {
			return "", 0, nil // it may be one of DuckDB's
		}
	case name == "set_config" && w.is(last+1, "("):
		end = closing(w.toks, last+1)
		value, err = w.setConfig(ctx, first, last+1, end)
	default:
		return "", 0, nil
	}
	return syntax.QuoteString(value, w.grammar), end, err
}

// setConfig evaluates set_config(name, value, is_local), where it is certain to run exactly once.
func (w *rewriter) setConfig(ctx context.Context, first, open, end int) (string, error) {
	name, hasName := w.constant(open + 1)
	value, hasValue := w.constant(open + 3)
	scope, hasScope := w.constant(open + 5)
	conditional := slices.ContainsFunc(w.toks[1:], func(t syntax.Token) bool { return t.Is("from") || t.Is("where") || t.Is("select") })
	if !hasName || !hasValue || !hasScope || end != open+6 || !w.selected[first] || conditional {
		return "", faultf("0A000", "set_config takes only literals and parameters, in a SELECT without FROM: use SET")
	}
	if w.dry {
		return value, nil
	}
	local, err := strconv.ParseBool(scope)
	if err != nil {
		return "", faultf("22P02", "the third argument of set_config must be true or false")
	}
	return value, w.c.settings.assign(ctx, folded(name), value, local)
}

// catalogTypes are DuckDB's types for those that only PostgreSQL's catalog has.
var catalogTypes = map[string]string{
	"oid": "UINTEGER", "xid": "BIGINT", "name": "VARCHAR", "char": "VARCHAR", "cstring": "VARCHAR", "jsonb": "JSON", "int2vector": "INTEGER[]",
	"regclass": "BIGINT", "regtype": "BIGINT", "regnamespace": "BIGINT", "regproc": "VARCHAR", "regprocedure": "VARCHAR",
}

// catalogName translates the name from the token first to last in a catalog query, and returns the last that it took.
func (w *rewriter) catalogName(schema, name string, first, last int) int {
	switch relation := w.relation(first); {
	case relation != "":
		w.replace(first, last, relation)
	case name == "operator" && w.is(last+1, "(") && w.name(last+2) == "pg_catalog":
		end := closing(w.toks, last+1)
		w.replace(first, last+3, "")
		w.out[end] = " "
		return end
	case name == "collate":
		if _, collation, end := w.systemName(last + 1); collation == "default" || collation == "c" {
			w.replace(first, end, "")
			return end
		}
	case catalogTypes[name] != "" && first > 1 && w.is(first-1, "::"):
		w.cast(name, w.operand(first-2), first, last, last+1)
	case catalogTypes[name] != "" && w.is(first-1, "as") && w.is(last+1, ")") && w.is(w.opening(last+1)-1, "cast"):
		w.cast(name, w.opening(last+1)+1, first, last, last+2)
	case (name == "typreceive" || name == "typsend") && w.is(last+1, "!=", "<>", "=") && w.at(last+2).Text == "0":
		w.out[last+2] = "'-'" // functions are names here, and this is the name of none
	case name == "json_build_object" && w.is(last+1, "("):
		w.replace(first, last, "json_object")
	case name == "string_to_array" && w.table[first]: // PostgreSQL takes any function as a table of one value
		end := closing(w.toks, last+1)
		alias := end + 1
		if w.is(alias, "as") {
			alias++
		}
		w.replace(first, last, name)
		w.wrap(first, end, "(SELECT ", " AS "+syntax.QuoteName(w.name(alias), syntax.DuckDB)+")")
	case schema == "pg_catalog" && !w.table[first], schema != "" && w.is(last+1, "("): // a function or type that DuckDB has
		w.replace(first, last-1, "")
	}
	return last
}

// functionColumns have the type regproc, which is a function's name where it is shown, and otherwise its id.
var functionColumns = []string{"typreceive", "typsend", "typinput", "typoutput"}

// functionID turns such a column at the i-th token into an id, if it is cast to one or compared with a column oid.
func (w *rewriter) functionID(i int) {
	if !slices.Contains(functionColumns, w.name(i)) {
		return
	}
	first, other := w.operand(i), i+2
	for w.is(other+1, ".") {
		other += 2
	}
	if w.is(first-1, "=") && w.name(first-2) == "oid" || w.is(i+1, "=", "::") && w.name(other) == "oid" {
		w.wrap(first, i, "pgc._regproc_oid(", ")")
	}
}

// cast translates a cast of the operand that begins at one token to the type that is named from first to last. next is
// the token after the cast. A value such as a regclass is an id where it is compared, and a name where it is shown.
func (w *rewriter) cast(name string, operand, first, last, next int) {
	of, lookup := catalogTypes[name], "pgc._"+name
	if definitions()[lookup].kind != "" && !w.is(last+1, "[") {
		_, then, _ := w.systemName(next + 1)
		asText := w.is(next, "::", "as") && slices.Contains([]string{"text", "varchar", "name"}, then)
		if of != "VARCHAR" && (asText || w.selected[operand] && !w.is(next, "::", "=")) {
			of, lookup = "VARCHAR", lookup+"_name"
		}
		w.wrap(operand, first-2, lookup+"(", ")")
	}
	w.replace(first, last, of)
}

// columns gives the columns of a catalog query PostgreSQL's types.
func (r request) columns(cols []sql.Column) []sql.Column {
	for i, col := range cols {
		if r.catalog && col.Type == "ENUM" {
			cols[i].Type = oneByteChar
		}
	}
	return cols
}

type catalogOutput struct {
	sql.Output
	of request
}

func (o catalogOutput) Incremental() {}

func (o catalogOutput) Columns(cols []sql.Column) error { return o.Output.Columns(o.of.columns(cols)) }
