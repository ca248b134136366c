package state

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/weirstream/weir/dataflow"
)

// Fetch brings files from the checkpoint store into o.Dir, which is no store's, so that
// FindLocal finds them there. Of o it needs Dir, Shared and Objects, and heeds FS and Clock. It
// returns when they are all there or one cannot be had; what was brought by then is good.
//
// Nobody waits for the files yet, and rows flow beside: it takes half of a processor, and less while others wait for one.
func Fetch(ctx context.Context, o Options, files []dataflow.FileRef) error {
	o = o.withDefaults()
	s := &Store{opts: o, dir: o.FS.PathJoin(o.Dir, filesDir), ctx: ctx}
	s.fs = lazyFS{o.FS, s.atEase}
	s.opts.Objects = &gentle{Objects: o.Objects, pace: pace{s: s}}
	s.ahead.Store(true)
	if err := s.fs.MkdirAll(s.dir, 0o755); err != nil {
		return fmt.Errorf("state: making %s: %w", s.dir, err)
	}
	var sources []*source
	seen := map[string]bool{}
	for _, f := range files {
		name := fileName(f)
		if !seen[name] {
			seen[name] = true
			sources = append(sources, s.newSource(f))
		}
	}
	return fetch(ctx, o.Shared, sources)
}

// gentle are objects of which many may be under way, but one is written at a time, and at ease.
type gentle struct {
	Objects

	mu   sync.Mutex // held while one is written, and while it rests
	pace pace
}

// Fetch implements Objects.
func (g *gentle) Fetch(ctx context.Context, object string, off, length int64, w io.Writer) error {
	return g.Objects.Fetch(ctx, object, off, length, gentleWriter{g, w})
}

type gentleWriter struct {
	*gentle
	w io.Writer
}

func (g gentleWriter) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.pace.step()
	return g.w.Write(p)
}
