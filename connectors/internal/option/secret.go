package option

import (
	"iter"
	"strings"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream/spi"
)

// In returns the options of a connector that was opened with env. Their secrets follow a rotation.
func (s Set) In(env spi.Env) Set {
	s.settings, s.operator = env.Settings, string(env.Operator)
	return s
}

// Secret returns an option that may hold a credential.
func (s Set) Secret(name string) secret.Value {
	return secret.Lookup(s.settings, secret.OptionName(s.operator, name), s.Text(name))
}

// Secrets yields the entries of a map of credentials, whose stored names have a prefix.
func (s Set) Secrets(prefix string) iter.Seq2[string, secret.Value] {
	return func(yield func(string, secret.Value) bool) {
		for name := range s.values {
			if key, ok := strings.CutPrefix(name, prefix); ok && !yield(key, s.Secret(name)) {
				return
			}
		}
	}
}

// Login returns the current values of the options user and password. Each defaults to the one in the option url.
func (s Set) Login() (user, password string) {
	return secret.Login(s.Secret("url"), s.Secret("user"), s.Secret("password"))
}
