package checkpoint

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
)

// A Copying is how far an Adopt has come.
type Copying struct{ Done, Objects int }

// Adopt copies every object that m, which ref names, holds under another owner's
// prefix to that of epoch e of pipeline p, and publishes a manifest there that names
// the copies alone: what becomes of m no longer matters. Prepared output is left out,
// for its owner commits it: the job manager refuses what a cluster that is gone is not
// known to have committed, unless that is allowed to be lost. It may be called again, and then copies again; progress is
// told before each object and at the end.
func (o Objects) Adopt(ctx context.Context, m *Manifest, ref Ref, p dataflow.Pipeline, e dataflow.Epoch, progress func(Copying)) (Ref, *Manifest, error) {
	adopted := *m
	adopted.Pipeline, adopted.Epoch, adopted.Kind = p, e, Adopted
	adopted.Origin = &Origin{Pipeline: m.Pipeline, Epoch: m.Committed(), Key: ref.Key}
	adopted.Parts = slices.Clone(m.Parts)
	sources := slices.Sorted(maps.Keys(m.Objects()))
	copyKeys := map[string]string{}
	for i, src := range sources {
		progress(Copying{i, len(sources)})
		copyKeys[src] = objstore.JoinKey(EpochDir(p, e), fmt.Sprintf("adopted-%06d.data", i))
		if err := o.copyObject(ctx, copyKeys[src], src); err != nil {
			return Ref{}, nil, fmt.Errorf("checkpoint: copy of %s, which %s needs: %w", src, ref.Key, err)
		}
	}
	progress(Copying{len(sources), len(sources)})
	for i := range adopted.Parts {
		part := &adopted.Parts[i]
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

// copyObject copies one object, with patience.
func (o Objects) copyObject(ctx context.Context, dst, src string) error {
	return o.Backoff().Rewrite(ctx, func() error { return o.Store.Copy(ctx, dst, src) })
}
