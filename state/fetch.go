package state

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// Fetch brings files from the checkpoint store into o.Dir, which is no store's, so that
// FindLocal finds them there. Of o it needs Dir, Shared and Objects, and heeds FS and Clock. It
// returns when they are all there or one cannot be had; what was brought by then is good.
//
// Nobody waits for the files yet, and rows flow beside: it takes about a third of a processor.
func Fetch(ctx context.Context, o Options, files []dataflow.FileRef) error {
	o = o.withDefaults()
	o.Objects = &gentle{Objects: o.Objects, clock: o.Clock}
	s := &Store{opts: o, fs: o.FS, dir: o.FS.PathJoin(o.Dir, filesDir), ctx: ctx}
	if err := s.fs.MkdirAll(s.dir, 0o755); err != nil {
		return fmt.Errorf("state: making %s: %w", s.dir, err)
	}
	var sources []*source
	seen := map[string]bool{}
	for _, f := range files {
		if name := fileName(f); !seen[name] {
			seen[name] = true
			sources = append(sources, s.newSource(f))
		}
	}
	return fetch(ctx, o.Shared, sources)
}

// gentle are objects of which many may be under way, but one is written at a time, and with rests.
type gentle struct {
	Objects
	clock clock.Clock

	mu     sync.Mutex    // held while one is written, and while it rests
	worked time.Duration // since the last rest
}

const (
	gentleRun  = 2 * time.Millisecond // of writing, before a rest
	gentleRest = 2                    // times as long
)

// Fetch implements Objects.
func (g *gentle) Fetch(ctx context.Context, object string, off, length int64, w io.Writer) error {
	return g.Objects.Fetch(ctx, object, off, length, gentleWriter{g, ctx, w})
}

type gentleWriter struct {
	*gentle
	ctx context.Context
	w   io.Writer
}

func (g gentleWriter) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	begin := g.clock.Monotonic()
	n, err := g.w.Write(p)
	if g.worked += g.clock.Monotonic() - begin; err == nil && g.worked >= gentleRun {
		err = clock.Sleep(g.ctx, g.clock, gentleRest*g.worked)
		g.worked = 0
	}
	return n, err
}
