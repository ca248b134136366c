package syntax

import (
	"errors"
	"testing"
)

// Tokens follow each other without overlap, and between them is nothing but blanks and comments.
func FuzzLex(f *testing.F) {
	for _, text := range []string{`a.b::int[] <=> -1.e5 /* a /* b */ */ -- c`, `E'\x41\101' $t$ ; $t$ r'\' "a""b" $1 :p {'a':b}`, "1_0L `x", "/*"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, d := range dialects {
			at := 0
			for _, tok := range Lex(text, d) {
				if tok.From < at || (tok.To == tok.From) != (tok.Kind == EndToken) || len(Lex(text[at:tok.From], d)) != 1 {
					t.Fatalf("dialect %d: token %+v after offset %d", d, tok, at)
				}
				at = tok.To
			}
			for kind, quoted := range map[TokenKind]string{StringToken: QuoteString(text, d), NameToken: QuoteName(text, d)} {
				if toks := Lex(quoted, d); len(toks) != 2 || toks[0].Kind != kind || toks[0].Text != text {
					t.Fatalf("dialect %d: %s is read as %+v", d, quoted, toks)
				}
			}
		}
	})
}

// Any text gives an error with a position, or a tree whose spans lie in the text and which can be printed.
func FuzzParse(f *testing.F) {
	for _, c := range printed {
		f.Add(c.text)
	}
	for _, c := range streamingTexts {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, d := range dialects {
			check := func(n Node, err error) {
				if err != nil {
					if e, ok := errors.AsType[*Error](err); !ok || e.Pos > len(text) || e.Line < 1 || e.Column < 1 || e.Code == "" {
						t.Fatalf("dialect %d: %#v", d, err)
					}
					return
				}
				Walk(n, func(n Node) bool {
					if s := n.Pos(); s.From < 0 || s.From > s.To || s.To > len(text) {
						t.Fatalf("dialect %d: %T has the span %v", d, n, s)
					}
					return true
				})
				if copied := Rewrite(n, func(n Node) Node { return n }); Print(copied, d) != Print(n, d) {
					t.Fatalf("dialect %d: the copy of %s is %s", d, Print(n, d), Print(copied, d))
				}
			}
			check(Parse(text, d))
			check(ParseExpr(text, d))
			check(ParseType(text, d))
			statements, mistakes := ParseScript(text, d)
			for _, s := range statements {
				check(s, nil)
			}
			for _, e := range mistakes {
				check(nil, e)
			}
		}
	})
}
