package jsonscan

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

// The scanner accepts the texts that encoding/json accepts, and reads strings as it does.
func FuzzScanner(f *testing.F) {
	for _, text := range []string{
		``, ` {"a" : [1, -0.5e+3, true, null, {}], "b": []} `, `[1,]`, `{"a":1,}`, `{"a"}`, `01`, `1.`, `1e`, `-`, `tru`,
		`"\ud83d\ude00 \ud800 \u00e9 é \/\b"`, `"\x"`, `"\u12"`, "\"\xff\"", "\"\n\"", `"open`, `[[[`, `[1}`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		s, start := Scanner{Src: text}, SkipSpace(text, 0)
		end := s.Skip(start)
		valid := end >= 0 && SkipSpace(text, end) == len(text)
		if valid != json.Valid(text) && s.Depth <= MaxDepth {
			t.Fatalf("%q: valid is %v (%s)", text, valid, s.Message)
		}
		if valid && text[start] == '"' && utf8.Valid(text) {
			var want string
			got, _ := s.String(start, "a string")
			if err := json.Unmarshal(text, &want); err != nil || string(got) != want {
				t.Fatalf("%q: got %q, want %q (%v)", text, got, want, err)
			}
		}
	})
}

func TestSpecialFindsTheFirstByte(t *testing.T) {
	for n := range 50 {
		for at := range n {
			for _, c := range []byte{0, 0x1f, ' ', '!', '"', '#', '[', '\\', ']', 0x7f, 0x80, 0xff} {
				src := []byte(strings.Repeat("a", n) + `"`)[:n]
				src[at] = c
				for i := range n + 1 {
					want := n
					if i <= at && (c < ' ' || c == '"' || c == '\\' || c > 0x7f) {
						want = at
					}
					if got, portable := Special(src, i), specialByWords(src, i); got != want || portable != want {
						t.Fatalf("%q from %d: got %d and %d, want %d", src, i, got, portable, want)
					}
				}
			}
		}
	}
}

func BenchmarkSpecial(b *testing.B) {
	for name, f := range map[string]func([]byte, int) int{"vector": Special, "words": specialByWords} {
		for _, n := range []int{8, 64, 400} {
			src := []byte(strings.Repeat("a", n) + `","the next member":1}`)
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				for b.Loop() {
					f(src, 0)
				}
			})
		}
	}
}
