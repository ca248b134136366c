package process

import (
	"encoding/json"
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/secret"
)

// This file masks secrets in the output of a scheduled task, like Airflow's SecretsMasker. The node already masks whole
// secrets. A task often prints only a part of one, so the Masker also collects passwords in URIs, sensitive fields of
// JSON documents, and the single lines of multi-line secrets. For example, with the secret
//
//	postgres://app:hunter22@db/shop
//
// the output "login failed for hunter22" is stored as "login failed for ***".
//
// Parts shorter than minSecretLength are not masked, because they would match ordinary words and numbers.

// sensitive matches the names of fields and variables whose values are credentials.
var sensitive = regexp.MustCompile(`(?i)passw|pwd|passphrase|secret|token|credential|authorization|(api|access|private|account|service)[_-]?key|keyfile|service_account|connection_string|auth_header|bearer|dsn|prox(y|ies)|webhook_url`)

// minSecretLength is the length of the shortest value that is masked.
const minSecretLength = 4

// secretParts collects the parts of secrets that a task may print by themselves, with what replaces each.
type secretParts map[string]string

// A Masker hides the secrets of one task. It is safe for concurrent use.
type Masker struct {
	hideNodeSecrets func(string) string // hides the secrets that the node has looked up

	mu       sync.Mutex
	parts    secretParts
	replacer *strings.Replacer // of parts; nil when they have changed
}

// Hide returns text without secrets.
func (m *Masker) Hide(text string) string {
	m.mu.Lock()
	if m.replacer == nil {
		m.replacer = secret.Replacer(m.parts)
	}
	replacer := m.replacer
	m.mu.Unlock()
	return replacer.Replace(m.hideNodeSecrets(text))
}

// Add masks a decoded JSON value if it is secret, and in any case the credentials inside it.
func (m *Masker) Add(value any, isSecret bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.parts.addField(value, isSecret)
	m.replacer = nil
}

// Sensitive reports whether the name of a variable or a field says that its value is a credential.
func Sensitive(name string) bool { return sensitive.MatchString(name) }

// NewMasker returns the Masker of a task. node masks the secrets that the node knows. given is the task's environment
// with references to secrets, and revealed is the same with their values. inherited is the node's environment, which
// may hold Airflow connections and variables. The task's API token is masked too.
func NewMasker(node func(string) string, given, revealed map[string]string, inherited []string) *Masker {
	parts := secretParts{}
	for _, entry := range inherited {
		name, value, _ := strings.Cut(entry, "=")
		parts.addAirflow(name, value)
	}
	for name, value := range revealed {
		parts.addAirflow(name, value)
		// A value that differs from the given one contains a secret. WEIR_ITEM variables, which hold the element of a
		// mapped task, are the exception: they differ only by their escaping.
		if value != given[name] && !strings.HasPrefix(name, "WEIR_ITEM") {
			parts.addEmbedded(value)
			parts.addLines(value)
		} else if secret.IsCredential(name) {
			parts.add(value)
		}
	}
	token := given["WEIR_TOKEN"]
	if token != "" {
		parts[token] = "WEIR_TOKEN"
	}
	return &Masker{hideNodeSecrets: node, parts: parts}
}

// addAirflow adds the credentials in an environment variable that defines an Airflow variable or connection.
func (p secretParts) addAirflow(name, value string) {
	variable, isVariable := strings.CutPrefix(name, "AIRFLOW_VAR_")
	if isVariable && sensitive.MatchString(variable) {
		p.add(value)
	}
	if isVariable || strings.HasPrefix(name, "AIRFLOW_CONN_") {
		p.addEmbedded(value)
	}
}

func (p secretParts) add(value string) {
	if len(value) >= minSecretLength {
		p[value] = "***"
		p.addLines(value)
	}
}

// addLines adds the single lines of a value, unless it is JSON.
func (p secretParts) addLines(value string) {
	if json.Valid([]byte(value)) {
		return
	}
	for _, line := range secret.Lines(value) {
		p[line] = "***"
	}
}

// uri captures the password and the query of a URI. It also accepts URIs that net/url refuses, such as one with an
// escaped host.
var uri = regexp.MustCompile(`^[A-Za-z][\w+.-]*://(?:[^:/?]*:([^/?]*)@)?[^?]*(?:\?(.*))?`)

// addEmbedded adds the credentials within a URI or a JSON document.
func (p secretParts) addEmbedded(text string) {
	var document any
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if strings.HasPrefix(strings.TrimSpace(text), "{") && decoder.Decode(&document) == nil {
		p.addField(document, false)
		return
	}
	m := uri.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return
	}
	p.add(m[1])
	if password, err := url.PathUnescape(m[1]); err == nil {
		p.add(password)
	}
	for pair := range strings.SplitSeq(m[2], "&") {
		name, value, _ := strings.Cut(pair, "=")
		p.addField(value, sensitive.MatchString(name))
		if plain, err := url.QueryUnescape(value); err == nil {
			p.addField(plain, sensitive.MatchString(name))
		}
	}
}

// addField adds a JSON value if it lies below a sensitive name, and looks inside it in any case.
func (p secretParts) addField(value any, hidden bool) {
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			p.addField(inner, hidden || sensitive.MatchString(name))
		}
	case []any:
		for _, inner := range value {
			p.addField(inner, hidden)
		}
	case json.Number:
		p.addField(value.String(), hidden)
	case string:
		if hidden {
			p.add(value)
		}
		p.addEmbedded(value)
	}
}
