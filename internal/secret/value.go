package secret

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"strings"
)

// Redacted is the reference that stands for a credential which was written as plain text.
const Redacted = "secret:redacted"

// A Value is a credential. It is printed, logged and marshalled as its reference, and only Reveal returns the
// credential itself. The zero Value is empty.
type Value struct {
	refs []string
	// These are functions so that reflection finds no credential, as when fmt prints an unexported field.
	read  func() string
	store func() *Store
}

// Plain returns the Value of a credential that was written as plain text.
func Plain(text string) Value { return Value{read: func() string { return text }} }

// Value returns the Value of a text that may have references. resolved is what Reveal has returned for it.
func (s *Store) Value(text, resolved string) Value {
	refs := References(text)
	if len(refs) == 0 {
		return Plain(resolved)
	}
	return Value{
		refs:  refs,
		read:  func() string { return cmp.Or(s.reread(text), resolved) },
		store: func() *Store { return s },
	}
}

// reread resolves a text again. It returns the previous result while a file is missing or empty, as it may be in the
// middle of a rotation.
func (s *Store) reread(text string) string {
	value, err := s.Reveal(text)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && value != "" {
		s.remember(text, value)
	}
	return s.latest[text]
}

// placeholders returns ${secret:NAME} for each value that some secrets have had.
func (s *Store) placeholders(refs []string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]string{}
	for _, ref := range refs {
		for _, value := range s.values[ref] {
			all[value] = "${" + ref + "}"
		}
	}
	return all
}

// Reveal returns the credential as its files have it now. Call it where the credential is sent, and do not keep it.
func (v Value) Reveal() string {
	if v.read == nil {
		return ""
	}
	return v.read()
}

// Part returns the Value of what extract finds in the credential. It follows a rotation as v does.
func (v Value) Part(extract func(whole string) string) Value {
	part := v
	part.read = func() string { return extract(v.Reveal()) }
	return part
}

// Refers reports whether the credential comes from a secret.
func (v Value) Refers() bool { return len(v.refs) > 0 }

// Conceal returns a URL that was derived from v with ${secret:NAME} in place of v's secrets. Expand undoes it.
func (v Value) Conceal(address string) string {
	if !v.Refers() || unguarded() {
		return address
	}
	return Replacer(v.store().placeholders(v.refs)).Replace(address)
}

// Expand returns text with the current values of v's own secrets. Other references stay, because they may be data.
func (v Value) Expand(text string) string {
	var pairs []string
	for _, ref := range v.refs {
		pairs = append(pairs, "${"+ref+"}", v.store().reread(ref))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// String returns the references of the credential, or Redacted.
func (v Value) String() string { return cmp.Or(strings.Join(v.refs, ", "), Redacted) }

// Format implements fmt.Formatter for all verbs.
func (v Value) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, v.String()) } // fmt reports the error

// MarshalText implements encoding.TextMarshaler.
func (v Value) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// LogValue implements slog.LogValuer.
func (v Value) LogValue() slog.Value { return slog.StringValue(v.String()) }

// Login returns the current user and password of a connection. Each defaults to the one in its URL.
func Login(address, user, password Value) (string, string) {
	var login *url.Userinfo
	if u, err := url.Parse(address.Reveal()); err == nil {
		login = u.User
	}
	inURL, _ := login.Password()
	return cmp.Or(user.Reveal(), login.Username()), cmp.Or(password.Reveal(), inURL)
}
