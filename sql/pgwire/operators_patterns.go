package pgwire

import (
	"cmp"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/syntax"
)

func (w *exprRewriter) like(n *syntax.Like) {
	switch {
	case n.Op == "SIMILAR TO":
		w.similar(n)
	case n.Op != "GLOB" && n.Escape == nil:
		w.escape(n.Pattern)
	}
}

// likeKeywords spells out the operators for LIKE, so that ESCAPE can follow.
var likeKeywords = strings.NewReplacer("!", " NOT", "~~*", " ILIKE ", "~~", " LIKE ")

// escape makes the backslash the escape character of a LIKE pattern, and reports whether it had to.
func (w *exprRewriter) escape(pattern syntax.Expr) bool {
	escapes := false
	syntax.Walk(pattern, func(n syntax.Node) bool {
		x, _ := n.(syntax.Expr)
		text, _ := w.constant(x)
		_, isColumn := n.(*syntax.Column) // whose values may have backslashes
		escapes = escapes || isColumn || strings.Contains(text, `\`)
		return true
	})
	if _, constant := w.constant(pattern); (escapes || !constant) && w.adopts(likeEscape, escapes) {
		w.appendTo(pattern, ` ESCAPE '\'`)
		return true
	}
	return false
}

// match rewrites the pattern of ~, !~, ~* and !~*.
func (w *exprRewriter) match(n *syntax.Binary) {
	pattern, constant := w.constant(n.Right)
	switch translated := re2(pattern); {
	case !constant && w.adopts(regexpSyntax, !w.isNull(n.Right)):
		w.set(n.Right, "'(?s)' || (%s)", n.Right)
	case constant && translated != pattern && w.adopts(regexpSyntax, w.matchDiffers(n.Left, pattern, translated)):
		w.set(n.Right, "%s", quote(translated))
	}
}

// matchDiffers is false for a constant that two regular expressions agree on.
func (w *exprRewriter) matchDiffers(x syntax.Expr, a, b string) bool {
	text, constant := w.constant(x)
	first, err := regexp.MatchString(a, text)
	second, _ := regexp.MatchString(b, text)
	return !constant || err != nil || first != second
}

const bracketExpression = `\[\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\]`

var (
	regexpPart   = regexp.MustCompile(`(?s)\\.|` + bracketExpression + `|\.`)
	bracketStart = regexp.MustCompile(`(?s)^` + bracketExpression)

	// RE2's classes have only ASCII's letters.
	re2Parts = map[string]string{
		`.`: `(?s:.)`, `\w`: `[\pL\p{Nd}_]`, `\W`: `[^\pL\p{Nd}_]`,
		`\b`: `\x08`, `\B`: `\\`, `\y`: `\b`, `\Y`: `\B`, `\Z`: `\z`,
	}
	re2Classes = strings.NewReplacer(`\\`, `\\`, `\w`, `\pL\p{Nd}_`, `[:alpha:]`, `\pL`, `[:alnum:]`, `\pL\p{Nd}`,
		`[:upper:]`, `\p{Lu}`, `[:lower:]`, `\p{Ll}`)
)

// re2 translates a regular expression of PostgreSQL's for DuckDB, which refuses back references and lookaround.
func re2(pattern string) string {
	return regexpPart.ReplaceAllStringFunc(pattern, func(part string) string {
		return cmp.Or(re2Parts[part], part[:1]+re2Classes.Replace(part[1:]))
	})
}

func (w *exprRewriter) similar(n *syntax.Like) {
	pattern, constant := w.constant(n.Pattern)
	escape, constantEscape := `\`, true
	if n.Escape != nil {
		escape, constantEscape = w.constant(n.Escape)
	}
	translated := re2(similarAsRegexp(pattern, escape))
	switch {
	case !w.adopts(similarPattern, !constant || translated != pattern):
	case w.isNull(n.Pattern), w.isNull(n.Escape):
		w.set(n, "CAST(NULL AS BOOLEAN)")
	case !constant || !constantEscape || utf8.RuneCountInString(escape) > 1:
		w.err = faultf("0A000", "SIMILAR TO needs a literal or a parameter as its pattern, and one character after "+
			"ESCAPE: use ~ or LIKE for a computed pattern")
	default:
		w.set(n, "%sregexp_full_match(%s, %s)", negation(n.Not), n.X, quote(translated))
	}
}

var similarParts = map[string]string{`%`: `.*`, `_`: `.`, `.`: `\.`, `^`: `\^`, `$`: `\$`, `\`: `\\`}

// similarAsRegexp returns PostgreSQL's regular expression for a pattern of SIMILAR TO.
func similarAsRegexp(pattern, escape string) string {
	var b strings.Builder
	for pattern != "" {
		rest, escaped := strings.CutPrefix(pattern, escape)
		_, size := utf8.DecodeRuneInString(rest)
		part := rest[:size]
		if escaped && escape != "" {
			b.WriteString(`\` + part)
		} else {
			part = cmp.Or(bracketStart.FindString(rest), part)
			b.WriteString(cmp.Or(similarParts[part], part))
		}
		pattern = rest[len(part):]
	}
	return b.String()
}
