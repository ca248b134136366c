package secret

import (
	"slices"
	"strings"
	"sync"
)

// A binding is an entry in the settings of a running job, which reach every connector, step and worker process. Its key
// is bindingPrefix and a name. Its value is the folder of the secrets, a NUL, and a text with references.
const bindingPrefix = "node.reference."

// OptionName returns the name under which an option of an operator is bound. A setting is bound under its key.
func OptionName(operator, option string) string { return "option " + operator + "." + option }

// ParameterName returns the name under which a parameter of a job is bound.
func ParameterName(parameter string) string { return "parameter " + parameter }

// shared are the Stores of the nodes in this process. Only tests have more than one.
var shared struct {
	sync.RWMutex
	stores []*Store
}

// Share makes Lookup and Redact use the Store until release is called.
func (s *Store) Share() (release func()) {
	shared.Lock()
	defer shared.Unlock()
	shared.stores = append(shared.stores, s)
	return sync.OnceFunc(func() {
		shared.Lock()
		defer shared.Unlock()
		i := slices.Index(shared.stores, s)
		shared.stores = slices.Concat(shared.stores[:i], shared.stores[i+1:]) // readers may still have the old slice
	})
}

func sharedStores() []*Store {
	shared.RLock()
	defer shared.RUnlock()
	return shared.stores
}

// Bind records in settings that the string with some name was resolved from text. A credential in plain text needs no
// binding, but is hidden in messages from now on.
func (s *Store) Bind(settings map[string]string, name, text, resolved string) {
	if len(References(text)) == 0 {
		s.hidePlain(name, text)
		return
	}
	settings[bindingPrefix+name] = s.dir + "\x00" + text
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remember(text, resolved)
}

// Adopt lets the Store of a worker process know the secrets that its node has bound.
func (s *Store) Adopt(settings map[string]string) {
	for key, binding := range settings {
		if name, ok := strings.CutPrefix(key, bindingPrefix); ok {
			_, text, _ := strings.Cut(binding, "\x00")
			s.reread(text)
			s.trackLocation(text, settings[name])
		}
	}
}

// Lookup returns the Value behind a resolved string. Without a binding of that name, it is the string itself.
func Lookup(settings map[string]string, name, resolved string) Value {
	if dir, text, ok := strings.Cut(settings[bindingPrefix+name], "\x00"); ok {
		for _, s := range sharedStores() {
			if s.dir == dir {
				return s.Value(text, resolved)
			}
		}
	}
	return Plain(resolved)
}

// Setting returns the Value of a setting.
func Setting(settings map[string]string, key string) Value {
	return Lookup(settings, key, settings[key])
}

// CopyBinding gives a string its binding, if it has one, in another map and under another name.
func CopyBinding(to map[string]string, as string, from map[string]string, name string) {
	if binding, ok := from[bindingPrefix+name]; ok {
		to[bindingPrefix+as] = binding
	}
}

// Current returns the settings whose keys have a prefix, with the values that their secrets have now.
func Current(settings map[string]string, prefix string) map[string]string {
	current := map[string]string{}
	for key := range settings {
		if strings.HasPrefix(key, prefix) {
			current[key] = Setting(settings, key).Reveal()
		}
	}
	return current
}
