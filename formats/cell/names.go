package cell

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// Names finds fields by their names: as they are, else in another letter case or with
// other signs between their words.
type Names struct {
	all   []string
	exact map[string]int
	// loose holds Fold of the names, -1 where two fields share it. initials has a bit
	// for each first byte (mod 64), so that most unknown names need no lookup.
	loose    map[string]int
	initials uint64
	strict   []int // the fields that are marked by Strict
}

// NewNames makes the index of names.
func NewNames(names []string) *Names {
	x := &Names{all: names, exact: map[string]int{}, loose: map[string]int{}}
	for i, name := range names {
		x.exact[name] = i
		folded := Fold(name)
		if folded == "" {
			continue
		}
		if _, twice := x.loose[folded]; twice {
			i = -1
		}
		x.loose[folded] = i
		x.initials |= 1 << (folded[0] & 63)
	}
	return x
}

// NamesOf makes the index of the names of fields.
func NamesOf(fields []column.Field) *Names {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}
	x := NewNames(names)
	for i, f := range fields {
		if f.Metadata[strictKey] != nil {
			x.strict = append(x.strict, i)
		}
	}
	return x
}

const strictKey = "weir.strictName"

// Strict marks a field so that NamesOf finds it only by its own name, in any letter case.
func Strict(f column.Field) column.Field {
	f.Metadata = map[string]json.RawMessage{strictKey: json.RawMessage("true")}
	return f
}

// Find returns the field of a name, -1 if there is none. own tells that the name is
// the field's own, letter by letter.
func (x *Names) Find(name []byte) (i int, own bool) {
	if i, own = x.exact[string(name)]; own {
		return i, true
	}
	return x.Like(name), false
}

// Like returns the field whose name differs from this one at most in letter case and in the signs between its
// words, -1 if there is none or several.
func (x *Names) Like(name []byte) int {
	i := x.like(name)
	if slices.Contains(x.strict, i) && !strings.EqualFold(string(name), x.all[i]) {
		return -1
	}
	return i
}

func (x *Names) like(name []byte) int {
	var room [64]byte
	folded := room[:0]
	for _, c := range name {
		if c >= 0x80 || len(folded) == len(room) {
			return x.folded([]byte(Fold(string(name))))
		}
		switch {
		case c >= 'A' && c <= 'Z':
			c |= 0x20
		case c == '_' || c == '-' || c == '.' || c <= ' ' || c == 0x7f:
			continue
		}
		if len(folded) == 0 && x.initials&(1<<(c&63)) == 0 {
			return -1
		}
		folded = append(folded, c)
	}
	return x.folded(folded)
}

func (x *Names) folded(name []byte) int {
	if i, ok := x.loose[string(name)]; ok {
		return i
	}
	return -1
}

// None is the fault of a record or a header that has the names found, none of them a
// field of what.
func (x *Names) None(what string, found []string) error {
	if len(found) == 0 {
		return errors.New("it is empty")
	}
	return fmt.Errorf("none of its names is a field of %s: it has %s; the fields are %s", what, List(found), List(x.all))
}

// Lacks is the fault of a record that has others beside the fields of what, or, without
// others, none at all.
func (x *Names) Lacks(what string, others []string) error {
	if len(others) == 0 {
		return errors.New("it is empty")
	}
	slices.Sort(others)
	return fmt.Errorf("%s lacks %s: it has %s", what, List(others), List(x.all))
}

// List joins names for a message.
func List(names []string) string {
	const most = 12
	if len(names) > most {
		return strings.Join(names[:most], ", ") + ", ..."
	}
	return strings.Join(names, ", ")
}
