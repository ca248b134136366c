package stmt

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A translation passes a query to DuckDB as it was written, but for the tokens that DuckDB lacks: parameters, versions
// of tables, backticks and a few forms of Spark's. It needs no tree, so it also serves text that only DuckDB parses.
type translation struct {
	*Fragment
	out     strings.Builder
	copied  int             // the offset up to which Src is in out
	ends    map[int]viewEnd // of each LATERAL VIEW, by the token after its call
	asked   []Ref           // the tables that a version or time was asked of, change feeds and SQL functions
	routine func(syntax.Name) (*Ref, error)
}

// A viewEnd is the text that replaces the aliases of a LATERAL VIEW, and the token after them.
type viewEnd struct {
	text string
	next int
}

// Translate returns the fragment as DuckDB reads it, and what it names that DuckDB cannot find by itself. routine,
// which may be nil, finds the SQL function of a name.
func (f *Fragment) Translate(routine func(syntax.Name) (*Ref, error)) (text string, asked []Ref, err error) {
	t := &translation{Fragment: f, ends: map[int]viewEnd{}, routine: routine}
	for i := 0; f.Toks[i].Kind != syntax.EndToken; {
		if i, err = t.step(i); err != nil {
			return "", nil, err
		}
	}
	t.out.WriteString(f.Src[t.copied:])
	return t.out.String(), t.asked, nil
}

// replace writes a text in place of the tokens [from, to), and returns to.
func (t *translation) replace(from, to int, text string) int {
	t.out.WriteString(t.Src[t.copied:t.Toks[from].From])
	t.out.WriteString(text)
	t.copied = t.Toks[to-1].To
	return to
}

// step translates what starts at the i-th token, and returns the index of the next.
func (t *translation) step(i int) (int, error) {
	if end, ok := t.ends[i]; ok {
		return t.replace(i, end.next, end.text), nil
	}
	switch tok, before, next := t.Toks[i], t.Token(i-1), t.Token(i+1); {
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

// Path returns the name that starts at the i-th token, and the index of the token after it.
func (f *Fragment) Path(i int) (parts []string, next int) {
	parts = []string{f.Toks[i].Text}
	for next = i + 1; f.Token(next).Is(".") && f.Token(next+1).IsName(); next += 2 {
		parts = append(parts, f.Toks[next+1].Text)
	}
	return parts, next
}

// name translates the name of a table, column or function.
func (t *translation) name(first int) (int, error) {
	path, behind := t.Path(first)
	asOf, next, err := syntax.ParseAsOf(t.Src, syntax.DuckDB, t.Toks, behind)
	if err != nil {
		return 0, t.Located(err)
	}
	if asOf != nil {
		r := Ref{Path: t.Table(syntax.NewName(path...))}
		if r.Version, err = t.Version(asOf); err != nil {
			return 0, err
		}
		t.asked = append(t.asked, r)
		return t.replace(first, next, r.View()), nil
	}
	if next, err := t.call(first); next > 0 || err != nil {
		return next, err
	}
	call := len(path) == 1 && t.Toks[first].Kind == syntax.WordToken && t.Token(behind).Is("(")
	if as := sparkCalls[strings.ToLower(path[0])]; as != "" && call && !t.Token(behind+1).Is("select") &&
		!t.Token(behind+1).Is("with") {
		return t.replace(first, behind, as), nil
	}
	for i := first; i < behind; i += 2 {
		// a word of SQL's
		if tok := t.Toks[i]; t.Src[tok.From] == '`' || tok.Is(catalog.Default) && len(path) > 1 || t.calledAt(i) {
			t.replace(i, i+1, sqltext.Ident(tok.Text))
		}
	}
	return behind, nil
}

// beforeDefinition are the tokens after which name(..) is no call.
var beforeDefinition = []string{"as", "with", "recursive", "table", "view", "macro", "function", "exists", "copy"}

// call translates a call of table_changes or of an SQL function. It returns 0 if none starts at a token.
func (t *translation) call(first int) (int, error) {
	path, open := t.Path(first)
	if t.routine == nil || !t.Token(open).Is("(") || slices.ContainsFunc(beforeDefinition, t.Token(first-1).Is) {
		return 0, nil
	}
	name, read := syntax.NewName(path...), (*Fragment).Feed
	if !IsFeedFunction(name.String()) {
		r, err := t.routine(name)
		if err != nil || r == nil && !strings.EqualFold(name.String(), FilesFunction) {
			return 0, err
		}
		if next := t.afterParentheses(open); t.Token(next).Is("as") && t.Token(next+1).Is("(") { // of WITH
			return 0, nil
		}
		if r != nil {
			return t.replace(first, open, t.ask(*r)), nil
		}
		read = (*Fragment).Files
	}
	next := t.afterParentheses(open)
	text := t.Part(syntax.Span{From: t.Toks[first].From, To: t.Toks[next-1].To})
	x, err := syntax.ParseExpr(text.Src, syntax.DuckDB)
	call, ok := x.(*syntax.Call)
	if !ok {
		return 0, text.Located(err)
	}
	r, err := read(text, call)
	if err != nil {
		return 0, err
	}
	return t.replace(first, next, t.ask(r)), nil
}

// ask returns DuckDB's name for a ref, and notes that it is needed.
func (t *translation) ask(r Ref) string {
	if !slices.ContainsFunc(t.asked, func(other Ref) bool { return other.View() == r.View() }) {
		t.asked = append(t.asked, r)
	}
	return r.View()
}

// afterParentheses returns the index of the token after the parentheses that a token opens.
func (f *Fragment) afterParentheses(open int) int {
	next := open + 1
	for depth := 1; depth > 0 && f.Token(next).Kind != syntax.EndToken; next++ {
		if f.Toks[next].Is("(") {
			depth++
		} else if f.Toks[next].Is(")") {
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
func (f *Fragment) calledAt(i int) bool {
	return f.Toks[i].Is("at") && !f.Token(i+1).Is("time") && !f.Token(i+1).Is("(")
}

var errLateralView = errors.New("of LATERAL VIEW there is explode(items) e AS item: write CROSS JOIN (SELECT unnest(items) AS item) otherwise")

// lateralView translates LATERAL VIEW explode(items) e AS item up to its parenthesis, and notes its end for later.
func (t *translation) lateralView(first int) (int, error) {
	open, join, on := first+3, " CROSS JOIN LATERAL (SELECT unnest", ""
	if t.Token(first + 2).Is("outer") {
		open, join, on = first+4, " LEFT JOIN LATERAL (SELECT unnest", " ON true"
	}
	if !t.Token(open-1).Is("explode") || !t.Token(open).Is("(") {
		return 0, errLateralView
	}
	behind := t.afterParentheses(open)
	next, table, column := behind, "", "col"
	if tok := t.Token(next); tok.IsName() && !tok.Is("as") {
		next, table = next+1, " AS "+sqltext.Ident(tok.Text)
	}
	if t.Token(next).Is("as") && t.Token(next+1).IsName() {
		next, column = next+2, t.Token(next+1).Text
	}
	if next == behind || t.Token(next).Is(",") {
		return 0, errLateralView
	}
	t.ends[behind] = viewEnd{" AS " + sqltext.Ident(column) + ")" + table + on, next}
	return t.replace(first, open, join), nil
}

// Version returns a version or a time as a ref has it; "" for nil.
func (f *Fragment) Version(asOf *syntax.AsOf) (string, error) {
	if asOf == nil {
		return "", nil
	}
	if asOf.Kind == "VERSION" {
		const what = "the number of a version"
		text, err := f.Constant(asOf.Value, what, syntax.Number, syntax.String)
		if err != nil {
			return "", err
		}
		if _, err := strconv.ParseUint(text, 10, 63); err != nil {
			return "", f.Expected(what, asOf.Value)
		}
		return "v" + text, nil
	}
	const what = "a time such as '2026-01-31 12:00:00'"
	value := asOf.Value
	if typed, ok := value.(*syntax.TypedLiteral); ok && (typed.Type.Name == "timestamp" || typed.Type.Name == "date") {
		value = &syntax.Literal{Kind: syntax.String, Value: typed.Value}
	}
	text, err := f.Constant(value, what, syntax.String)
	if err != nil {
		return "", err
	}
	when, ok := f.Instant(text)
	if !ok {
		return "", f.Expected(what, asOf.Value)
	}
	return "t" + strconv.FormatInt(when.UnixMicro(), 10), nil
}

// Paths returns all names in the fragment, as tables.
func (f *Fragment) Paths() (refs []Ref) {
	for i := 0; i < len(f.Toks); i++ {
		if f.Toks[i].IsName() && !f.Token(i-1).Is(".") {
			path, _ := f.Path(i)
			refs = append(refs, Ref{Path: path, Guessed: true})
		}
	}
	return refs
}
