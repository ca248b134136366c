package seal

import (
	"bytes"
	"strings"
	"testing"
)

// A sealed text opens with its key, under its name and unchanged, and in no other way.
func TestSeal(t *testing.T) {
	key, err := New("a secret of some length")
	if err != nil {
		t.Fatal(err)
	}
	other, err := New("another secret of some length")
	if err != nil {
		t.Fatal(err)
	}
	text := []byte("plain words")
	sealed, err := key.Seal("a", text)
	if err != nil || bytes.Contains(sealed, text) {
		t.Fatalf("%q, %v", sealed, err)
	}
	changed := bytes.Clone(sealed)
	changed[len(changed)-1]++
	for _, tt := range []struct {
		name   string
		key    *Key
		under  string
		sealed []byte
		says   string
	}{
		{"as it was", key, "a", sealed, ""},
		{"never sealed", key, "a", text, ""},
		{"another key", other, "a", sealed, "another one"},
		{"no key", nil, "a", sealed, "no key"},
		{"another name", key, "b", sealed, "another one"},
		{"a bit changed", key, "a", changed, "another one"},
		{"cut", key, "a", sealed[:20], "another one"},
	} {
		got, err := tt.key.Open(tt.under, tt.sealed)
		if tt.says == "" && (err != nil || !bytes.Equal(got, text)) || tt.says != "" && (err == nil || !strings.Contains(err.Error(), tt.says)) {
			t.Errorf("%s: %q, %v", tt.name, got, err)
		}
	}
	if _, err := New("short"); err == nil {
		t.Error("a short secret is a key")
	}
}
