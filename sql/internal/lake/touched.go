package lake

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
)

// Touched is what a statement has read and written. Every statement asks for its privileges, so those requests tell.
type Touched struct {
	Read, Changed []string // names of tables, in lower case
	Writes        bool     // it has changed the lake, if only the catalog
}

// ChangedAny reports whether the statement has changed, dropped or renamed one of some tables.
func (t Touched) ChangedAny(tables []string) bool {
	return slices.ContainsFunc(tables, func(name string) bool { return slices.Contains(t.Changed, name) })
}

func (t *Touched) note(on catalog.Object, need []catalog.Right) {
	name := strings.ToLower(on.String())
	if catalog.Writes(need...) {
		t.Writes, t.Changed = true, append(t.Changed, name)
	} else if slices.Contains(need, catalog.Select) && !slices.Contains(t.Read, name) {
		t.Read = append(t.Read, name)
	}
}
