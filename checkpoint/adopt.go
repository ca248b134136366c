package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
)

// This file lets a job start from a savepoint that another pipeline or cluster owns. Checkpoints are incremental, so
// the job's own checkpoints would keep referring to the savepoint's files, which their owner may delete. The job
// therefore first adopts the savepoint: it copies it to an epoch (checkpoint) of its own. Flink's NO_CLAIM restore mode
// has the same goal.
//
// Invariants:
//   - The original is only read, and the adopted manifest lists no state object outside its own epoch's folder.
//   - The manifest is written last, so an interrupted adoption can be repeated.
//   - The copy has no prepared sink output, because only the original's owner may commit that.

// adoptedAtOnce is how many objects Adopt copies at a time. The store does that without sending their bytes.
const adoptedAtOnce = 16

// A Copying is the progress of Adopt: Done of Objects objects are copied.
type Copying struct{ Done, Objects int }

// Adopt copies the checkpoint m, which is stored at ref, to epoch e of pipeline p in the same store, and returns the
// new manifest. If it is called again, it copies everything again. progress is called at the start and after each
// object.
//
// The caller must check that the owner has committed the output of m, or that the user accepts its loss.
func (o Objects) Adopt(ctx context.Context, m *Manifest, ref Ref, p dataflow.Pipeline, e dataflow.Epoch, progress func(Copying)) (Ref, *Manifest, error) {
	adopted := *m
	adopted.Pipeline, adopted.Epoch, adopted.Kind = p, e, Adopted
	adopted.Origin = &Origin{Pipeline: m.Pipeline, Epoch: m.Committed(), Key: ref.Key}
	adopted.Parts = slices.Clone(m.Parts)
	sources := slices.Sorted(maps.Keys(m.Objects()))
	copyKeys := map[string]string{}
	for i, src := range sources {
		copyKeys[src] = objstore.JoinKey(EpochDir(p, e), fmt.Sprintf("adopted-%06d.data", i))
	}
	copies, copyCtx := errgroup.WithContext(ctx)
	copies.SetLimit(adoptedAtOnce)
	var mu sync.Mutex // guards done, and serializes progress
	done := 0
	progress(Copying{0, len(sources)})
	for _, src := range sources {
		copyOne := func() error {
			if copyCtx.Err() != nil {
				return copyCtx.Err()
			}
			if err := o.copyObject(copyCtx, copyKeys[src], src); err != nil {
				return fmt.Errorf("checkpoint: copy of %s, which %s needs: %w", src, ref.Key, err)
			}
			mu.Lock()
			defer mu.Unlock()
			done++
			progress(Copying{done, len(sources)})
			return nil
		}
		if o.Clock != nil {
			copies.Go(copyOne)
		} else if err := copyOne(); err != nil { // a simulation runs on one goroutine, and kills by a panic
			return Ref{}, nil, errors.Join(err, copies.Wait())
		}
	}
	if err := copies.Wait(); err != nil {
		return Ref{}, nil, err
	}
	for i := range adopted.Parts {
		part := &adopted.Parts[i]
		// The files are cloned because they are changed below, and m must stay as it is.
		part.Commits, part.Files = nil, slices.Clone(part.Files)
		for j := range part.Files {
			f := &part.Files[j]
			if f.Object != "" {
				f.Object = copyKeys[f.Object]
			}
		}
	}
	got, err := o.Publish(ctx, &adopted)
	return got, &adopted, err
}

// copyObject copies one object within the store, with retries.
func (o Objects) copyObject(ctx context.Context, dst, src string) error {
	return o.Backoff().Rewrite(ctx, func() error { return o.Store.Copy(ctx, dst, src) })
}
