package secret

import (
	"encoding/base64"
	"net/url"
	"regexp"
	"strings"
	"unicode"

	"github.com/weirstream/weir/internal/failpoint"
)

// shortestPart is the shortest part of a secret that is hidden by itself. Shorter ones would hide ordinary words.
const shortestPart = 8

var (
	passwordInURL = regexp.MustCompile(`(://[^/:@\s]*):([^/?#\s"]*)@`)
	passwordIn    = regexp.MustCompile(`(?i)^(?:[^:/\s]+:|bearer |basic )([^/\s]\S*)$|` +
		`(?:password|client\.?secret|(?:auth|bearer)\.token|user\.info|SharedAccessKey)\s*=\s*["']?([^"'\s;&]+)`)
	basicLogin = regexp.MustCompile(`Basic [A-Za-z0-9+/]{4,}={0,2}`)
	// credentialName matches the bindings of options and settings that hold credentials.
	credentialName = regexp.MustCompile(`(?i)[._](password|bearer|hmac|client[._]secret|user\.info)$|` +
		`\.(jaas\.config|client\.properties|(auth|oauthbearer)\.token)$|` +
		`\.(header|parameter|env)\..*(key|token|secret|authorization|cookie)$`)
	// credentialParameter matches the names of query parameters that hold credentials.
	credentialParameter = regexp.MustCompile(`(?i)secret|passw|^(key|token|sig)$|` +
		`((api|access|account|storage|master|authority|sas)[_-]?key(_id)?|(access|auth|session|sas)_token|` +
		`connection_string|credentials_json)$`)
)

func unguarded() bool { return failpoint.Off(failpoint.Secrets) }

// Redact returns a message without the secrets of this process's jobs, what Mask hides, and HTTP basic logins.
func Redact(message string) string {
	for _, s := range sharedStores() {
		message = s.Hide(message)
	}
	return withoutLogins(message)
}

// Redact is like the function Redact, for the secrets of one Store.
func (s *Store) Redact(message string) string { return withoutLogins(s.Hide(message)) }

func withoutLogins(message string) string {
	if unguarded() {
		return message
	}
	return WithoutPasswords(basicLogin.ReplaceAllStringFunc(Mask(message), func(header string) string {
		login, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(header, "Basic "))
		if err != nil || !strings.Contains(string(login), ":") {
			return header
		}
		return "Basic " + Redacted
	}))
}

// WithoutPasswords returns text without the passwords of the URLs in it. A password such as ${secret:NAME} stays.
func WithoutPasswords(text string) string {
	return passwordInURL.ReplaceAllStringFunc(text, func(login string) string {
		// The colon within a reference does not end the user's name.
		masked := within.ReplaceAllStringFunc(login, func(ref string) string { return strings.Repeat("x", len(ref)) })
		user, _, ok := strings.Cut(masked[len("://"):], ":")
		end := len("://") + len(user)
		if !ok || within.MatchString(login[end:]) {
			return login
		}
		return login[:end] + "@"
	})
}

// WithoutCredentials returns a URL without its password and the query parameters that hold credentials as plain text.
func WithoutCredentials(address string) string {
	address = WithoutPasswords(address)
	place, query, ok := strings.Cut(address, "?")
	if !ok || !strings.Contains(place, "://") {
		return address
	}
	separator := "?"
	for pair := range strings.SplitSeq(query, "&") {
		if name, value, _ := strings.Cut(pair, "="); !credentialParameter.MatchString(name) || Refers(value) {
			place, separator = place+separator+pair, "&"
		}
	}
	return place
}

// partsOf returns the credentials within a URL, a connection string, a header or USER:PASSWORD.
func partsOf(value string) (parts []string) {
	for _, m := range passwordInURL.FindAllStringSubmatch(value, -1) {
		decoded, _ := url.PathUnescape(m[2]) // empty if it is not escaped properly
		parts = append(parts, m[2], decoded)
	}
	for _, m := range passwordIn.FindAllStringSubmatch(value, -1) {
		parts = append(parts, m[1]+m[2])
		if _, password, ok := strings.Cut(m[2], ":"); ok && !strings.HasPrefix(password, "//") {
			parts = append(parts, password)
		}
	}
	if u, err := url.Parse(value); err == nil {
		for name, values := range u.Query() {
			if credentialParameter.MatchString(name) {
				parts = append(parts, values...)
			}
		}
	}
	return parts
}

// hidePlain hides a credential in plain text, unless it could be an ordinary word.
func (s *Store) hidePlain(name, text string) {
	if !credentialName.MatchString(name) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, part := range append(partsOf(text), text) {
		isWord := strings.TrimFunc(part, unicode.IsLetter) == "" && len(part) < shortestLine
		if len(part) >= shortestPart && !isWord && s.parts[part] == "" {
			s.parts[part] = Redacted
			s.updateReplacers()
		}
	}
}

// remember notes what a text of a job resolves to, and hides the parts of its secrets from now on. s.mu is held.
func (s *Store) remember(text, resolved string) {
	if s.latest[text] == resolved {
		return
	}
	s.latest[text] = resolved
	for _, ref := range References(text) {
		for _, value := range s.values[ref] {
			for _, part := range partsOf(value) {
				if len(part) >= shortestPart {
					s.parts[part] = ref
				}
			}
		}
	}
	s.updateReplacers()
}
