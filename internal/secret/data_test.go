package secret

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// storeWith returns a Store that has looked up the given secrets, and its folder.
func storeWith(t *testing.T, values map[string]string) (*Store, string) {
	t.Helper()
	dir := t.TempDir()
	s := New(dir)
	for name, value := range values {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Reveal("secret:" + name + "?"); err != nil {
			t.Fatal(err)
		}
	}
	return s, dir
}

func TestLiteralsAreNotResolved(t *testing.T) {
	s, _ := storeWith(t, map[string]string{"db": "swordfish", "odd": "${secret:db}"})
	for _, data := range []string{"", "plain", "secret:db", "env:HOME", "env:none?", "a ${secret:db} b", "$${secret:db}", separator, "$" + separator + "{secret:db}"} {
		got, err := s.Reveal(Literal(data))
		if got != data || err != nil {
			t.Errorf("%q became %q, %v", data, got, err)
		}
	}
	for _, whole := range []string{"secret:db", "${secret:db}"} {
		for cut := range len(whole) {
			for _, text := range []string{whole[:cut] + LiteralPart(whole[cut:]), LiteralPart(whole[:cut+1]) + whole[cut+1:]} {
				got, err := s.Reveal(text)
				if got != whole || err != nil {
					t.Errorf("%q became %q, %v", text, got, err)
				}
			}
		}
	}
	got, err := s.Reveal("${secret:odd} ${secret:db} " + LiteralPart("${secret:db}"))
	if want := "${secret:db} swordfish ${secret:db}"; got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// Hidden JSON has no secret, and another process gets the original back from it.
func TestJSONRoundTrip(t *testing.T) {
	s, dir := storeWith(t, map[string]string{"db": `sword "fish" é/1`, "pin": "90210"})
	for _, raw := range []string{
		`"sword \"fish\" \u00e9/1"`,
		`{"url": "https://x/?k=sword+%22fish%22+%C3%A9%2F1&n=2", "90210": [90210, 9021, 1e3, null]}`,
		`["${secret:db}", "secret:db", "\u0024{secret:db}", "\\u0024{secret:db}", "\\90210\\"]`,
	} {
		hidden := s.HideJSON([]byte(raw))
		if !json.Valid(hidden) || strings.Contains(string(hidden), "sword") || strings.Contains(string(hidden), "90210") {
			t.Errorf("%s is stored as %s", raw, hidden)
		}
		back, err := New(dir).RevealJSON(hidden)
		if err != nil {
			t.Fatal(err)
		}
		var got, want any
		if json.Unmarshal(back, &got) != nil || json.Unmarshal([]byte(raw), &want) != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s came back as %s", raw, back)
		}
	}
	const older = `{"a":"${secret:db} \u003c"}` // as results were stored before there were placeholders
	if back, err := s.RevealJSON([]byte(older)); string(back) != older || err != nil {
		t.Errorf("an older result became %s, %v", back, err)
	}
	if back, err := New(t.TempDir()).RevealJSON(s.HideJSON([]byte(`90210`))); err == nil {
		t.Errorf("a node without the secret made %s", back)
	}
}

// A parameter that refers to a secret does so also within a longer option.
func TestEmbed(t *testing.T) {
	t.Setenv("KEY", "walnut")
	for _, tt := range []struct{ value, text, want string }{
		{"env:KEY", "${p}", "walnut"},
		{"env:KEY", "Bearer ${p}", "Bearer walnut"},
		{"${env:KEY}", "Bearer ${p}", "Bearer walnut"},
		{"KEY", "Bearer ${p}", "Bearer KEY"},
	} {
		got, err := New(t.TempDir()).Reveal(strings.Replace(tt.text, "${p}", Embed(tt.value, "${p}", tt.text), 1))
		if err != nil || got != tt.want {
			t.Errorf("%s in %s: got %q, %v, want %q", tt.value, tt.text, got, err, tt.want)
		}
	}
}
