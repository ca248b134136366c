package sql

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
)

// A translation passes a query to DuckDB as it was written, but for the tokens that DuckDB lacks: parameters, versions
// of tables, backticks and a few forms of Spark's. It needs no tree, so it also serves text that only DuckDB parses.
type translation struct {
	*fragment
	out     strings.Builder
	copied  int             // the offset up to which src is in out
	ends    map[int]viewEnd // of each LATERAL VIEW, by the token after its call
	asked   []ref           // the tables that a version or time was asked of, change feeds and SQL functions
	routine func(syntax.Name) (*ref, error)
}

// A viewEnd is the text that replaces the aliases of a LATERAL VIEW, and the token after them.
type viewEnd struct {
	text string
	next int
}

// translate returns the fragment as DuckDB reads it, and what it names that DuckDB cannot find by itself. routine,
// which may be nil, finds the SQL function of a name.
func (f *fragment) translate(routine func(syntax.Name) (*ref, error)) (text string, asked []ref, err error) {
	t := &translation{fragment: f, ends: map[int]viewEnd{}, routine: routine}
	for i := 0; f.toks[i].Kind != syntax.EndToken; {
		if i, err = t.step(i); err != nil {
			return "", nil, err
		}
	}
	t.out.WriteString(f.src[t.copied:])
	return t.out.String(), t.asked, nil
}

// replace writes a text in place of the tokens [from, to), and returns to.
func (t *translation) replace(from, to int, text string) int {
	t.out.WriteString(t.src[t.copied:t.toks[from].From])
	t.out.WriteString(text)
	t.copied = t.toks[to-1].To
	return to
}

// step translates what starts at the i-th token, and returns the index of the next.
func (t *translation) step(i int) (int, error) {
	if end, ok := t.ends[i]; ok {
		return t.replace(i, end.next, end.text), nil
	}
	switch tok, before, next := t.toks[i], t.token(i-1), t.token(i+1); {
	case tok.Is("lateral") && next.Is("view"):
		return t.lateralView(i)
	case tok.Kind == syntax.ParamToken:
		text, err := t.listed(i)
		return t.replace(i, i+1, text), err
	case tok.Is("timestamp") && t.instant(i) != "":
		if next.Kind == syntax.StringToken || next.Is(")") && before.Is("as") {
			return t.replace(i, i+2, t.instant(i)), nil
		}
		return t.replace(i, i+1, t.instant(i)), nil
	case tok.IsName() && !before.Is("."):
		return t.name(i)
	}
	return i + 1, nil
}

// path returns the name that starts at the i-th token, and the index of the token after it.
func (f *fragment) path(i int) (parts []string, next int) {
	parts = []string{f.toks[i].Text}
	for next = i + 1; f.token(next).Is(".") && f.token(next+1).IsName(); next += 2 {
		parts = append(parts, f.toks[next+1].Text)
	}
	return parts, next
}

// name translates the name of a table, column or function.
func (t *translation) name(first int) (int, error) {
	path, behind := t.path(first)
	asOf, next, err := syntax.ParseAsOf(t.src, syntax.DuckDB, t.toks, behind)
	if err != nil {
		return 0, t.located(err)
	}
	if asOf != nil {
		r := ref{path: t.table(syntax.NewName(path...))}
		if r.version, err = t.version(asOf); err != nil {
			return 0, err
		}
		t.asked = append(t.asked, r)
		return t.replace(first, next, r.view()), nil
	}
	if next, err := t.call(first); next > 0 || err != nil {
		return next, err
	}
	call := len(path) == 1 && t.toks[first].Kind == syntax.WordToken && t.token(behind).Is("(")
	if as := sparkCalls[strings.ToLower(path[0])]; as != "" && call && !t.token(behind+1).Is("select") && !t.token(behind+1).Is("with") {
		return t.replace(first, behind, as), nil
	}
	for i := first; i < behind; i += 2 {
		if tok := t.toks[i]; t.src[tok.From] == '`' || tok.Is(catalog.Default) && len(path) > 1 || t.calledAt(i) { // a word of SQL's
			t.replace(i, i+1, ident(tok.Text))
		}
	}
	return behind, nil
}

// beforeDefinition are the tokens after which name(..) is no call.
var beforeDefinition = []string{"as", "with", "recursive", "table", "view", "macro", "function", "exists", "copy"}

// call translates a call of table_changes or of an SQL function. It returns 0 if none starts at a token.
func (t *translation) call(first int) (int, error) {
	path, open := t.path(first)
	if t.routine == nil || !t.token(open).Is("(") || slices.ContainsFunc(beforeDefinition, t.token(first-1).Is) {
		return 0, nil
	}
	if name := syntax.NewName(path...); !isFeedFunction(name.String()) {
		r, err := t.routine(name)
		if r == nil || t.token(t.afterParentheses(open)).Is("as") && t.token(t.afterParentheses(open)+1).Is("(") { // of WITH
			return 0, err
		}
		return t.replace(first, open, t.ask(*r)), nil
	}
	next := t.afterParentheses(open)
	text := t.part(syntax.Span{From: t.toks[first].From, To: t.toks[next-1].To})
	x, err := syntax.ParseExpr(text.src, syntax.DuckDB)
	call, ok := x.(*syntax.Call)
	if !ok {
		return 0, text.located(err)
	}
	r, err := text.feed(call)
	if err != nil {
		return 0, err
	}
	return t.replace(first, next, t.ask(r)), nil
}

// ask returns DuckDB's name for a ref, and notes that it is needed.
func (t *translation) ask(r ref) string {
	if !slices.ContainsFunc(t.asked, func(other ref) bool { return other.view() == r.view() }) {
		t.asked = append(t.asked, r)
	}
	return r.view()
}

// afterParentheses returns the index of the token after the parentheses that a token opens.
func (f *fragment) afterParentheses(open int) int {
	next := open + 1
	for depth := 1; depth > 0 && f.token(next).Kind != syntax.EndToken; next++ {
		if f.toks[next].Is("(") {
			depth++
		} else if f.toks[next].Is(")") {
			depth--
		}
	}
	return next
}

// sparkCalls are functions of Spark's that DuckDB has by another name, or with brackets. ARRAY(SELECT …) is
// DuckDB's own.
var sparkCalls = map[string]string{"array": "list_value", "explode": "unnest"}

// calledAt tells whether the i-th token is a column's name at, and no word of AT TIME ZONE or
// AT (VERSION => 1).
func (f *fragment) calledAt(i int) bool {
	return f.toks[i].Is("at") && !f.token(i+1).Is("time") && !f.token(i+1).Is("(")
}

var errLateralView = errors.New("of LATERAL VIEW there is explode(items) e AS item: write CROSS JOIN (SELECT unnest(items) AS item) otherwise")

// lateralView translates LATERAL VIEW explode(items) e AS item up to its parenthesis, and notes its end for later.
func (t *translation) lateralView(first int) (int, error) {
	open, join, on := first+3, " CROSS JOIN LATERAL (SELECT unnest", ""
	if t.token(first + 2).Is("outer") {
		open, join, on = first+4, " LEFT JOIN LATERAL (SELECT unnest", " ON true"
	}
	if !t.token(open-1).Is("explode") || !t.token(open).Is("(") {
		return 0, errLateralView
	}
	behind := t.afterParentheses(open)
	next, table, column := behind, "", "col"
	if tok := t.token(next); tok.IsName() && !tok.Is("as") {
		next, table = next+1, " AS "+ident(tok.Text)
	}
	if t.token(next).Is("as") && t.token(next+1).IsName() {
		next, column = next+2, t.token(next+1).Text
	}
	if next == behind || t.token(next).Is(",") {
		return 0, errLateralView
	}
	t.ends[behind] = viewEnd{" AS " + ident(column) + ")" + table + on, next}
	return t.replace(first, open, join), nil
}

// version returns a version or a time as a ref has it; "" for nil.
func (f *fragment) version(asOf *syntax.AsOf) (string, error) {
	if asOf == nil {
		return "", nil
	}
	if asOf.Kind == "VERSION" {
		const what = "the number of a version"
		text, err := f.constant(asOf.Value, what, syntax.Number, syntax.String)
		if err != nil {
			return "", err
		}
		if _, err := strconv.ParseUint(text, 10, 63); err != nil {
			return "", f.expected(what, asOf.Value)
		}
		return "v" + text, nil
	}
	const what = "a time such as '2026-01-31 12:00:00'"
	value := asOf.Value
	if typed, ok := value.(*syntax.TypedLiteral); ok && (typed.Type.Name == "timestamp" || typed.Type.Name == "date") {
		value = &syntax.Literal{Kind: syntax.String, Value: typed.Value}
	}
	text, err := f.constant(value, what, syntax.String)
	if err != nil {
		return "", err
	}
	when, err := moment(text)
	if err != nil {
		return "", f.expected(what, asOf.Value)
	}
	return "t" + strconv.FormatInt(when.UnixMicro(), 10), nil
}

// moment reads a time; without a zone it is UTC.
func moment(s string) (t time.Time, err error) {
	s = strings.Replace(strings.TrimSpace(s), " ", "T", 1)
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999", "2006-01-02T15:04", "2006-01-02"} {
		if t, err = time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return t, err
}

// paths returns all names in the fragment, as tables.
func (f *fragment) paths() (refs []ref) {
	for i := 0; i < len(f.toks); i++ {
		if f.toks[i].IsName() && !f.token(i-1).Is(".") {
			path, _ := f.path(i)
			refs = append(refs, ref{path: path, guessed: true})
		}
	}
	return refs
}
