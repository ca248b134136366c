package erase

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
)

const (
	unmatchedKind = "value" // of the entries of a dry run for the values that no row has
	maxUnmatched  = 1000    // further ones are only counted
)

// position names a value of a request without quoting it.
func position(identity string, i int) string { return fmt.Sprintf("value %d of %s", i+1, identity) }

// Places has the argument or the line of each value, by its position in the request.
type Places map[string]string

// Locate replaces the positions of a plan's unmatched values with their places.
func (p Places) Locate(plan *api.Erasure) {
	for i, u := range plan.Unreached {
		if u.Kind == unmatchedKind && p[u.Name] != "" {
			plan.Unreached[i].Name = p[u.Name]
		}
	}
}

type person struct{ identity, value string }

// A notingMatcher notes whose rows it has matched. Those that need a mask count as matches.
type notingMatcher struct {
	deltalake.RowMatcher
	columns []api.IdentityColumn
	found   map[person]bool
}

func (m notingMatcher) Rows(b *column.Batch) ([]int32, error) {
	rows, err := m.RowMatcher.Rows(b)
	_, masked := deltalake.Masked(m.RowMatcher, b)
	all := slices.Sorted(slices.Values(slices.Concat(rows, masked)))
	for _, c := range m.columns {
		_, field, isInText := strings.Cut(c.Column, model.InJSON)
		erasure.Values(b, c.Column, func(row int, text []byte) {
			if _, matches := slices.BinarySearch(all, int32(row)); !matches {
				return
			}
			values := []string{string(text)}
			if isInText {
				values = erasure.FieldTexts(text, field)
			}
			for _, value := range values {
				m.found[person{c.Identity, erasure.Canonical(value, c.Ignore)}] = true
			}
		})
	}
	return slices.Compact(all), err
}

func reportUnmatched(plan *api.Erasure, values map[string][]string, found map[person]bool) {
	var names []string
	for _, identity := range slices.Sorted(maps.Keys(values)) {
		ignore := erasure.IgnoreOf(plan.Columns, identity)
		for i, value := range values[identity] {
			if !found[person{identity, erasure.Canonical(value, ignore)}] {
				names = append(names, position(identity, i))
			}
		}
	}
	if len(names) > maxUnmatched {
		names = append(names[:maxUnmatched], fmt.Sprintf("%d more", len(names)-maxUnmatched))
	}
	for _, name := range names {
		plan.Report(api.Unreached{Kind: unmatchedKind, Name: name, Reason: "no current row of a table has it"})
	}
}
