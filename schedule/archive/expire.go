package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule/book"
)

// removedFor is how long after their end the runs of a removed DAG stay in the store at most.
const removedFor = 24 * time.Hour

// Expire deletes the runs that ended longer ago than Age, and then the oldest until Bytes is met. Their
// logs go with them, unless the run is in the Raft state again.
func (a *Archive) Expire(ctx context.Context, now time.Time, b *book.Book) error {
	if err := a.Load(ctx); err != nil {
		return err
	}
	current := map[string]bool{}
	b.Look(func(s *book.State) {
		for name, d := range s.DAGs {
			current[Folder(name, d)] = true
		}
	})
	all := a.all()
	slices.SortFunc(all, func(x, y Ref) int { return cmp.Or(cmp.Compare(y.Ended, x.Ended), NewestFirst(x, y)) })
	var expired []Ref
	var bytes int64
	for _, r := range all {
		keep := a.opts.Age
		if current[r.DAG] {
			bytes += r.Bytes
		} else {
			keep = min(keep, removedFor)
		}
		if bytes > a.opts.Bytes || now.Sub(time.UnixMicro(r.Ended)) > keep {
			expired = append(expired, r)
		}
	}
	a.mu.Lock()
	replaced := slices.Clone(a.replaced)
	a.mu.Unlock()
	for _, r := range replaced { // first, or one of them could outlive the copy that replaced it
		if err := a.opts.Delete(ctx, r.key()); err != nil {
			return fmt.Errorf("run history: %w", err)
		}
	}
	gone := map[Ref]bool{}
	defer func() { a.drop(gone, len(replaced)) }()
	for _, r := range slices.Backward(expired) {
		if err := a.opts.Delete(ctx, r.key()); err != nil {
			return fmt.Errorf("run history: %w", err)
		}
		gone[r] = true
		if err := a.deleteLogs(ctx, r, b); err != nil {
			return fmt.Errorf("run history: %w", err)
		}
	}
	return nil
}

func (a *Archive) deleteLogs(ctx context.Context, r Ref, b *book.Book) error {
	restored := false
	b.Look(func(s *book.State) {
		run := s.Runs[book.Key(r.Name(), r.ID)]
		restored = run != nil && run.Instance == r.Instance
	})
	if restored {
		return nil
	}
	for info, err := range objstore.All(ctx, a.opts.Store, r.Logs(), "") {
		if err == nil {
			err = a.opts.Delete(ctx, info.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// drop takes deleted runs out of the index, and the first so many out of the list of replaced copies.
func (a *Archive) drop(gone map[Ref]bool, replaced int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.replaced = a.replaced[replaced:]
	dags := map[string]bool{}
	for r := range gone {
		dags[r.DAG] = true
	}
	for dag := range dags {
		a.runs[dag] = slices.DeleteFunc(slices.Clone(a.runs[dag]), func(r Ref) bool { return gone[r] })
		if len(a.runs[dag]) == 0 {
			delete(a.runs, dag)
		}
	}
}
