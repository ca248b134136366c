package external

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/landing"
)

const changedSinceLoad landing.SkipReason = "it has changed since it was first loaded: " +
	"send new content under a new name, or load it again with the copy option force"

// KeepNew removes the files that a table has loaded, unless force is set, and those that are still being written. It
// returns the names under which the table is to record the others.
func (l *FileList) KeepNew(table *deltalake.Snapshot, force bool) (inputs []string) {
	l.Files = slices.DeleteFunc(l.Files, func(file deltalake.ObjectInfo) bool {
		input := catalog.Canonical(l.location(file))
		loaded := table.HasInput(input)
		if loaded && !force {
			if at, ok := table.InputTime(input); ok && file.Modified.UnixMilli() > at.UnixMilli() {
				l.Skipped[file.Path] = changedSinceLoad
			}
			return true
		}
		if path.IsAbs(l.Root) && !force {
			if writing, _ := landing.Writing(l.location(file)); writing {
				l.Skipped[file.Path] = landing.BeingWritten
				return true
			}
		}
		if !loaded {
			inputs = append(inputs, input)
		}
		return false
	})
	return inputs
}

// WithSkipped adds the number of skipped files to the result of a statement, and names the first few for each reason.
func (l *FileList) WithSkipped(result string) string {
	const maxNamed = 3
	if len(l.Skipped) > 0 {
		result += fmt.Sprintf("\nwarning: %d files skipped", len(l.Skipped))
	}
	named := map[landing.SkipReason]int{}
	for _, name := range slices.Sorted(maps.Keys(l.Skipped)) {
		why := l.Skipped[name]
		named[why]++
		if named[why] <= maxNamed {
			result += fmt.Sprintf("\nwarning: %q is skipped, because %s", name, why)
		}
	}
	return result
}
