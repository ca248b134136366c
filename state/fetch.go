package state

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/dataflow"
)

// This file downloads a checkpoint's files before any store needs them, so that a later Restore finds them on the local
// disk. A file gets its final name only when it is complete and its checksum matches.

// Fetch downloads files from the checkpoint store into o.Dir, where FindLocal finds them. No Store may use that
// directory. Fetch needs o.Dir, o.Shared and o.Objects, and also uses o.FS and o.Clock. It returns when all files are
// there or one has failed. The files that were downloaded until then remain usable.
func Fetch(ctx context.Context, o Options, files []dataflow.FileRef) error {
	o = o.withDefaults()
	// This Store has no Pebble. It only carries the settings that backing files need.
	s := &Store{opts: o, dir: o.FS.PathJoin(o.Dir, filesDir), ctx: ctx}
	s.fs = noSyncFS{o.FS}
	if err := s.fs.MkdirAll(s.dir, 0o755); err != nil {
		return fmt.Errorf("state: making %s: %w", s.dir, err)
	}
	var backings []*backingFile
	// A checkpoint may list one file several times, with different bounds.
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
