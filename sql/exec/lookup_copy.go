package exec

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/sql/tablecopy"
)

// A sharedCopy is the copy of a lookup table for all subtasks of an operator in a process. It is updated only when rows
// need it, so an idle job makes no requests, and it is removed when the attempt ends.
type sharedCopy struct {
	opts  tablecopy.Options
	fresh time.Duration // for which an update also serves the other subtasks
	clock clock.Clock

	mu        sync.Mutex // guards the rest, and is held during an update
	copy      *tablecopy.Copy
	loaded    bool
	updatedAt time.Duration
}

// copyOf completes the options for some columns of a table in the lake.
func (b *extBuilder) copyOf(name string, columns []column.Field, fresh time.Duration, o tablecopy.Options) *sharedCopy {
	root, open := b.Lake, tablestore.NewOpener(b.Connectors.LakeStores())
	for _, f := range columns {
		o.Columns = append(o.Columns, f.Name)
	}
	o.Open = func(ctx context.Context) (*deltalake.Table, error) {
		uri, err := driver.Find(ctx, open, name, root)
		if err != nil {
			return nil, err
		}
		store, err := open(context.WithoutCancel(ctx), uri) // it outlives the call
		if err != nil {
			return nil, err
		}
		return deltalake.Open(ctx, store, deltalake.TableOptions{ForgetRemoved: true})
	}
	return &sharedCopy{opts: o, fresh: fresh, clock: clock.Wall()}
}

func (s *sharedCopy) update(ctx context.Context) (*tablecopy.Copy, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loaded && s.clock.Monotonic()-s.updatedAt < s.fresh {
		return s.copy, nil
	}
	if s.copy == nil {
		memory := jobmem.FromContext(ctx)
		s.opts.Memory, s.opts.Dir = memory, memory.SpillDir()
		c := tablecopy.New(s.opts)
		if err := memory.OnClose(c.Close); err != nil {
			return nil, err
		}
		s.copy = c
	}
	if err := s.copy.Update(ctx); err != nil {
		return nil, err
	}
	s.loaded, s.updatedAt = true, s.clock.Monotonic()
	return s.copy, nil
}
