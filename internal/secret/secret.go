package secret

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// DefaultDir is where containers have their secrets.
const DefaultDir = "/run/secrets"

// leastLength is that of a value that can be found in a text without hiding half of it.
const leastLength = 4

// reference is what stands for a value, and within one that which stands for a part of it.
var (
	reference = regexp.MustCompile(`^(secret|env):([A-Za-z0-9_][A-Za-z0-9_.-]*)(\??)$`)
	within    = regexp.MustCompile(`\$\{((?:secret|env):[A-Za-z0-9_][A-Za-z0-9_.-]*\??|secret:)\}`)
)

// A Store knows the secrets of this process: secret:NAME is the file NAME in a folder,
// env:NAME a variable. With a ? behind its name one that is not there is empty.
type Store struct {
	dir string

	mu     sync.Mutex          // guards the maps
	known  map[string]string   // references by their values, of all that were looked up
	values map[string][]string // all values that each reference has had
	parts  map[string]string   // references by the credentials within their values, such as the password of a URL
	latest map[string]string   // what each text of a job was last resolved to

	hide, hideLine atomic.Pointer[strings.Replacer]
}

// New returns a Store whose files are in dir; "" is DefaultDir.
func New(dir string) *Store {
	return &Store{
		dir: cmp.Or(dir, DefaultDir), known: map[string]string{}, values: map[string][]string{},
		parts: map[string]string{}, latest: map[string]string{},
	}
}

// Dir returns the folder of the files.
func (s *Store) Dir() string { return s.dir }

// Reveal returns the value that text stands for, or text where it is no reference. Within other text
// ${secret:NAME} and ${env:NAME} stand for values.
func (s *Store) Reveal(text string) (string, error) {
	value, err := s.resolve(text)
	if err == nil {
		s.trackLocation(text, value)
	}
	return value, err
}

func (s *Store) resolve(text string) (string, error) {
	m := reference.FindStringSubmatch(text)
	if m == nil {
		var errs []error
		text = within.ReplaceAllStringFunc(text, func(ref string) string {
			if ref == separator {
				return ""
			}
			value, err := s.resolve(ref[2 : len(ref)-1])
			errs = append(errs, err)
			return value
		})
		return text, errors.Join(errs...)
	}
	var value string
	if m[1] == "env" {
		var ok bool
		if value, ok = os.LookupEnv(m[2]); !ok && m[3] != "" {
			return "", nil
		} else if !ok {
			return "", fmt.Errorf("%s: this process has no variable %s: set it where every job manager and task manager starts", text, m[2])
		}
	} else {
		b, err := os.ReadFile(filepath.Join(s.dir, m[2]))
		if errors.Is(err, fs.ErrNotExist) && m[3] != "" {
			return "", nil
		}
		if err != nil && text == Redacted {
			return "", fmt.Errorf("%s stands for a hidden password: write ${secret:NAME} there, or the password itself", text)
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w: put the secret there on every node, or name another folder with --secrets", text, err)
		}
		value = strings.TrimRight(string(b), "\r\n")
	}
	if len(value) < leastLength {
		return "", fmt.Errorf("%s has %d characters: a secret needs at least %d, or it could not be hidden in logs", text, len(value), leastLength)
	}
	s.learn(value, text)
	return value, nil
}

// Read returns the content of a file in the folder, which may be of any length. Unlike Reveal, it does not make
// the Store hide the value. A name that is a path is not found.
func (s *Store) Read(name string) (value string, found bool, err error) {
	if strings.ContainsAny(name, "/\x00") || len(name) > 255 {
		return "", false, nil
	}
	b, err := os.ReadFile(filepath.Join(s.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}
	return strings.TrimRight(string(b), "\r\n"), err == nil, err
}

// RevealAll returns a copy of all with values for references. The error names the first key
// whose value is not to be had.
func (s *Store) RevealAll(all map[string]string) (map[string]string, error) {
	out := maps.Clone(all)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		v, err := s.Reveal(all[key])
		if err != nil {
			return nil, fmt.Errorf("%s=%w", key, err)
		}
		out[key] = v
	}
	return out, nil
}

func (s *Store) learn(value, ref string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.values[ref], value) {
		s.values[ref] = append(s.values[ref], value)
	}
	if s.known[value] != "" {
		return
	}
	s.known[value] = ref
	s.updateReplacers()
}

// updateReplacers is called with s.mu held.
func (s *Store) updateReplacers() {
	if unguarded() {
		return
	}
	all := maps.Clone(s.parts)
	maps.Copy(all, s.known)
	s.hide.Store(Replacer(all))
	s.hideLine.Store(Replacer(withLines(all)))
}

// Replacer puts names in place of values, however they are written. known has the names by value.
func Replacer(known map[string]string) *strings.Replacer {
	var pairs []string
	for _, x := range spellingsOf(known) {
		pairs = append(pairs, x.text, x.ref)
	}
	return strings.NewReplacer(pairs...)
}

// A spelling is one way in which the value of a secret appears in a text.
type spelling struct{ text, ref, form string }

// spellingsOf returns all spellings of the values in known. A value that contains another one comes first.
func spellingsOf(known map[string]string) (all []spelling) {
	for _, v := range slices.SortedFunc(maps.Keys(known), func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) }) {
		for _, form := range []string{"", "|quoted", "|query", "|path"} {
			all = append(all, spelling{spell(v, form), known[v], form})
		}
	}
	return all
}

func spell(value, form string) string {
	switch form {
	case "|quoted":
		quoted := strconv.Quote(value)
		return quoted[1 : len(quoted)-1]
	case "|query":
		return url.QueryEscape(value)
	case "|path":
		return url.PathEscape(value)
	}
	return value
}

// Hide returns text with names in place of the values that were looked up.
func (s *Store) Hide(text string) string {
	if r := s.hide.Load(); r != nil {
		return r.Replace(text)
	}
	return text
}

// HideError returns err, or one that says the same without secrets.
func (s *Store) HideError(err error) error {
	if err == nil || s.Hide(err.Error()) == err.Error() {
		return err
	}
	return &hidden{s.Hide(err.Error()), err}
}

// hidden is an error that does not say all.
type hidden struct {
	text string
	err  error
}

func (h *hidden) Error() string { return h.text }
func (h *hidden) Unwrap() error { return h.err }
