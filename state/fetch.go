package state

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/dataflow"
)

// Fetch brings files from the checkpoint store into o.Dir, which is no store's, so that
// FindLocal finds them there. Of o it needs Dir, Shared and Objects, and heeds FS and Clock. It
// returns when they are all there or one cannot be had; what was brought by then is good.
func Fetch(ctx context.Context, o Options, files []dataflow.FileRef) error {
	o = o.withDefaults()
	s := &Store{opts: o, dir: o.FS.PathJoin(o.Dir, filesDir), ctx: ctx}
	s.fs = noSyncFS{o.FS}
	if err := s.fs.MkdirAll(s.dir, 0o755); err != nil {
		return fmt.Errorf("state: making %s: %w", s.dir, err)
	}
	var backings []*backingFile
	seen := map[string]bool{}
	for _, f := range files {
		name := fileName(f)
		if !seen[name] {
			seen[name] = true
			backings = append(backings, s.newBackingFile(f))
		}
	}
	return downloadAll(ctx, o.Shared, backings)
}
