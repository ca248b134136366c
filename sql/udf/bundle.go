package udf

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
)

// A Bundle is the functions that a job or a task uses, in the order of their IDs. Its JSON has each of their files once.
type Bundle []*Function

// With returns the bundle with further functions.
func (b Bundle) With(more ...*Function) Bundle {
	all := slices.Concat(b, more)
	slices.SortStableFunc(all, func(f, g *Function) int { return strings.Compare(f.id, g.id) })
	return slices.CompactFunc(all, sameFunction)
}

func sameFunction(f, g *Function) bool { return f.id == g.id }

// Equal reports whether two bundles have the same versions of the same functions.
func (b Bundle) Equal(other Bundle) bool { return slices.EqualFunc(b, other, sameFunction) }

// CalledBy returns those of the functions that some expressions call.
func (b Bundle) CalledBy(all []*expr.Expr) (called Bundle) {
	for _, e := range all {
		for _, id := range e.Externals() {
			if i := slices.IndexFunc(b, func(f *Function) bool { return f.id == id }); i >= 0 {
				called = called.With(b[i])
			}
		}
	}
	return called
}

// Library returns the library with which the text that the bundle was made for compiles again, without its project.
func (b Bundle) Library() *Library {
	l := new(Library)
	for _, f := range b {
		if f.Local {
			l.resolved = append(l.resolved, f)
		} else {
			l.add(f)
		}
	}
	return l
}

type storedBundle struct {
	Functions []*Function       `json:"functions"`
	Files     map[string][]byte `json:"files,omitempty"` // by checksum
}

// MarshalJSON implements json.Marshaler.
func (b Bundle) MarshalJSON() ([]byte, error) {
	s := storedBundle{b, map[string][]byte{}}
	for _, f := range b {
		maps.Copy(s.Files, f.contents)
	}
	return json.Marshal(s)
}

// UnmarshalJSON implements json.Unmarshaler. It refuses fields that it does not know.
func (b *Bundle) UnmarshalJSON(text []byte) error {
	var s storedBundle
	r := json.NewDecoder(bytes.NewReader(text))
	r.DisallowUnknownFields()
	if err := r.Decode(&s); err != nil {
		return err
	}
	for i, f := range s.Functions {
		if f == nil {
			return fmt.Errorf("the Python function number %d is missing", i+1)
		}
		f.contents = map[string][]byte{}
		for path, sum := range f.Files {
			if f.contents[sum] = s.Files[sum]; !filepath.IsLocal(path) || checksum(s.Files[sum]) != sum {
				return fmt.Errorf("the file %s of the Python function %s is damaged", path, f.Name)
			}
		}
		if err := f.derive(); err != nil {
			return fmt.Errorf("the Python function %s: %w", f.Name, err)
		}
	}
	*b = Bundle{}.With(s.Functions...)
	return nil
}
