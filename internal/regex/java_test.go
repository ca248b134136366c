package regex

import "testing"

// Other engines would read \b{g} as a word boundary and the text {g}, and match nothing.
func TestGraphemeBoundaryIsRefused(t *testing.T) {
	for source, valid := range map[string]bool{`\b{g}a`: false, `\ba`: true, `\\b\{g\}`: true} {
		if _, err := CompileJava(source); (err == nil) != valid {
			t.Errorf("%s: got %v", source, err)
		}
	}
}

// The matches are those of java.util.regex in Java 25. The lookahead selects the backtracking engine.
func TestEscapesMatchAsInJava(t *testing.T) {
	for _, tt := range []struct{ source, text, want string }{
		{`\uD83D\uDE00`, "a😀", "😀"},
		{`\ud83d\ude00+`, "a😀😀b", "😀😀"},
		{`[\uD83D\uDE00-\uD83D\uDE4F]+`, "a😀🙏b", "😀🙏"},
		{`[\uD83C-\uDBFF\uDC00-\uDFFF]+`, "a😀b", "😀"},
		{`\u0041\u0042`, "xAB", "AB"},
		{`\0103`, "ABC", "C"},
		{`\0477`, "a'7", "'7"},
		{`[\060-\071]+`, "a12b", "12"},
		{`[\H]+`, " \u00a0ab\n\u3000", "ab\n"},
		{`[^\H]+`, "a \u00a0\u2003b", " \u00a0\u2003"},
		{`[\V]+`, "\na b\u2028", "a b"},
		{`\V+\v\H`, "\ra\u0085😀", "a\u0085😀"},
	} {
		for _, source := range []string{tt.source, "(?=)" + tt.source} {
			r, err := CompileJava(source)
			if err != nil {
				t.Error(err)
				continue
			}
			found, err := r.FindAll([]byte(tt.text), 1)
			if err != nil || found == nil || tt.text[found[0][0]:found[0][1]] != tt.want {
				t.Errorf("%s in %q: got the bounds %v and %v, want %q", source, tt.text, found, err, tt.want)
			}
		}
	}
}
