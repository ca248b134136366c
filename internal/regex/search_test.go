package regex

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// The search that starts at a literal, or has no backtracking, finds what the regular expression alone does.
func TestSearcherSkipsNoMatch(t *testing.T) {
	for seed := range testenv.Seeds(2000) {
		r := rand.New(rand.NewPCG(seed, 1))
		join := func(most int, pieces ...string) string {
			var b strings.Builder
			for range 1 + r.IntN(most) {
				b.WriteString(pieces[r.IntN(len(pieces))])
			}
			return b.String()
		}
		s, err := NewSearcher(join(4, "a", "&", "ab", "é", "(&|^)", "(b?)", ".", `\b`, `\B`, "(a|éb)", "[^&]*", "(?i:A)", "$", "(a(b))", "b{2}", "([ab]+)", "(.*)", "[aé]*?", "((a)|&b|$)"))
		if err != nil {
			t.Fatal(err)
		}
		for range 10 {
			text, g := []byte(join(10, "a", "b", "é", "&", " ", "A")), r.IntN(s.NumSubexp()+1)
			var want []byte
			if groups := s.FindSubmatch(text); groups != nil {
				want = groups[g]
			}
			if got, ok := s.Group(text, g); string(got) != string(want) || ok != (want != nil) {
				t.Fatalf("group %d of %s in %q is %q, %t; want %q", g, s, text, got, ok, want)
			}
		}
	}
}
