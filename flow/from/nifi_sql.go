package from

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A dialect is the SQL of a property.
type dialect struct {
	quote byte // of identifiers
}

var (
	standardSQL = dialect{'"'} // of QueryRecord and PostgreSQL
	mySQL       = dialect{'`'}
)

var (
	// sameSymbols mean in a flow what they mean in the dialects.
	sameSymbols = strings.Fields("( ) + - * % = == < <= > >= <> != <=> ! . ,")
	// sameFunctions mean in a flow what they mean in the dialects.
	sameFunctions = strings.Fields("abs cast char_length character_length coalesce decimal lower mod nullif replace trim upper")
	// beforeParenthesis are the keywords that a parenthesis can follow.
	beforeParenthesis = strings.Fields("and between case else in like not or then when")
	// otherClauses start something else than an expression over one row, or mean something else in a flow.
	otherClauses = strings.Fields("distinct escape except fetch from group having intersect interval join limit offset order over select similar union where")
	// sameTypes are the targets of a CAST that neither round nor truncate.
	sameTypes = strings.Fields("bigint boolean date decimal double int integer timestamp varchar")
)

// expression translates an SQL expression. It refuses what it does not know to mean the same in a flow.
func (d dialect) expression(text string) (string, error) {
	all := syntax.Lex(text, syntax.DuckDB)
	var out strings.Builder
	previous, end := "", 0
	for i := 0; i < len(all); i++ {
		t := all[i]
		if gap := text[end:t.From]; strings.TrimSpace(gap) != "" {
			return "", fmt.Errorf("%s cannot be translated", strings.TrimSpace(gap)[:2]) // comments differ between dialects
		} else if gap != "" {
			out.WriteString(" ")
		}
		token := t.Of(text)
		word := strings.ToLower(token)
		rewritten, size := rewriteCall(text[t.From:])
		switch {
		case t.Kind == syntax.EndToken:
		case t.Kind == syntax.WordToken && rewritten != "":
			for all[i].To < t.From+size {
				i++
			}
			token, word = rewritten, ")"
		case t.Kind == syntax.NameToken, t.Kind == syntax.StringToken && token[0] == '\'':
			var err error
			token, err = d.quoted(token[0], t.Text, previous)
			if err != nil {
				return "", fmt.Errorf("%s %w", t.Of(text), err)
			}
		case slices.Contains(otherClauses, word), previous == "as" && !slices.Contains(sameTypes, word):
			return "", fmt.Errorf("%s cannot be translated: only conditions and expressions over one record can", token)
		case t.Kind == syntax.WordToken:
			if all[i+1].Is("(") && !slices.Contains(sameFunctions, word) && !slices.Contains(beforeParenthesis, word) {
				return "", fmt.Errorf("the function %s cannot be translated: add it to the imported flow by hand, and use a window step for aggregates", token)
			}
		case token == "/" && (i > 2 && castsToDouble(text, all[i-3:i]) || doubleDivisor.MatchString(text[t.To:])):
		case token == "/":
			return "", fmt.Errorf("/ cannot be translated, because its result for integers differs between dialects: cast an operand to DOUBLE, or add it to the imported flow by hand")
		case token == "||" && d != mySQL, slices.Contains(sameSymbols, token), t.Kind == syntax.NumberToken:
		default:
			return "", fmt.Errorf("%s cannot be translated", token)
		}
		out.WriteString(token)
		previous, end = word, all[i].To
	}
	return strings.TrimSpace(out.String()), nil
}

const plainField = `(?:([a-z_]\w*)|"(\w+)")`

var (
	recordPathCall = regexp.MustCompile(`(?i)^rpath_string\s*\(\s*` + plainField + `\s*,\s*'((?:/\w+)+)'\s*\)`)
	substringCall  = regexp.MustCompile(`(?i)^substring\s*\(\s*([a-z_]\w*)\s*(?:,|\sfrom\s)\s*([1-9]\d*)\s*(?:(?:,|\sfor\s)\s*(\d+)\s*)?\)`)
	doubleDivisor  = regexp.MustCompile(`(?i)^\s*cast\s*\([\w\s"]+\sas\s+double\s*\)`)
)

// rewriteCall translates a call at the start of a text that is supported only with fixed arguments, and returns its length.
func rewriteCall(text string) (call string, size int) {
	if m := recordPathCall.FindStringSubmatch(text); m != nil {
		return "cast(optional(`" + m[1] + m[2] + strings.ReplaceAll(m[3], "/", "`.`") + "`) as string)", len(m[0])
	}
	if m := substringCall.FindStringSubmatch(text); m != nil {
		return "substring(" + strings.TrimSuffix(strings.Join(m[1:], ", "), ", ") + ")", len(m[0])
	}
	return "", 0
}

// castsToDouble reports whether three tokens are the end of a cast to DOUBLE.
func castsToDouble(text string, end []syntax.Token) bool {
	return strings.EqualFold(end[0].Of(text)+" "+end[1].Of(text)+end[2].Of(text), "as double)")
}

// quoted translates the text of a quoted identifier or a string, which stood between two of mark.
func (d dialect) quoted(mark byte, text, previous string) (string, error) {
	switch {
	case mark == d.quote:
		return syntax.QuoteName(text, syntax.Spark), nil
	case mark == '`':
		return "", errors.New("cannot be translated")
	case strings.Contains(text, `\`) && (d == mySQL || previous == "like"):
		return "", errors.New("cannot be translated, because a backslash there differs between dialects")
	}
	return literal(text), nil
}

// splitList splits SQL at the commas that are outside of parentheses and quotes.
func splitList(text string) (parts []string) {
	from, depth := 0, 0
	for t := range syntax.Tokens(text, syntax.DuckDB) {
		switch {
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		case t.Is(",") && depth == 0:
			parts, from = append(parts, text[from:t.From]), t.To
		}
	}
	return append(parts, text[from:])
}

var query = regexp.MustCompile(`(?is)^\s*select\b\s*(.*?)\s*\bfrom\s+flowfile(?:\s+where\s+(.*?))?\s*;?\s*$`)

// query returns the translated condition of a query, and its columns as they are written.
func (n *nifi) query(p *processor, name string) (condition, columns string) {
	m := query.FindStringSubmatch(p.word(name))
	switch {
	case m == nil:
		p.fault(name, "only SELECT ... FROM FLOWFILE WHERE ... can be translated: use a window step for aggregates")
		return "true", "*"
	case m[2] == "":
		return "true", strings.TrimSpace(m[1])
	}
	return p.sql(name, standardSQL, m[2]), strings.TrimSpace(m[1])
}

// sql translates an expression of a property.
func (p *processor) sql(name string, d dialect, text string) string {
	out, err := d.expression(text)
	if err != nil {
		p.fault(name, "%v", err)
	}
	return out
}

var (
	alias      = regexp.MustCompile("(?is)^(.*)\\s+as\\s+[\"`]?(\\w+)[\"`]?$")
	identifier = regexp.MustCompile("^[\"`]?([A-Za-z_]\\w*)[\"`]?$")
)

// columns makes a select of those of a query.
func (n *nifi) columns(p *processor, name string, d dialect, text string, w *way) {
	var all []string
	for _, column := range splitList(text) {
		column = strings.TrimSpace(column)
		if column == "*" {
			all = append(all, `"*": "*"`)
		} else if m := alias.FindStringSubmatch(column); m != nil {
			all = append(all, m[2]+": "+quoted(p.sql(name, d, m[1])))
		} else if m := identifier.FindStringSubmatch(column); m == nil {
			p.fault(name, "%s needs a name: write %s as NAME", column, column)
		} else if m[1] == column {
			all = append(all, column+": "+column)
		} else {
			all = append(all, m[1]+": "+quoted(p.sql(name, d, column)))
		}
	}
	w.reshape(p, "select: {"+strings.Join(all, ", ")+"}")
}
