package catalog

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// keepRightsFresh is how long after their last use SharedRights are still renewed in advance.
const keepRightsFresh = time.Minute

// SharedRights gives the newest rights to callers that cannot afford a request, or even parsing them. As with
// Catalog.Rights, a call that starts after a change has returned sees that change. It is safe for concurrent use.
type SharedRights struct {
	catalog  *Catalog
	current  atomic.Pointer[leasedRights]
	used     atomic.Bool // since Renew last looked
	renewing sync.Mutex
}

type leasedRights struct {
	*Rights
	until time.Duration
}

// ShareRights returns the catalog's rights for many readers. It reads nothing yet.
func (c *Catalog) ShareRights() *SharedRights {
	s := &SharedRights{catalog: c}
	s.current.Store(&leasedRights{})
	return s
}

// Get returns rights that the caller must not change.
func (s *SharedRights) Get(ctx context.Context) (*Rights, error) {
	if !s.used.Load() {
		s.used.Store(true)
	}
	now := clock.Wall().Monotonic()
	if r := s.current.Load(); r.Rights != nil && now < r.until {
		return r.Rights, nil
	}
	return s.extend(ctx, now)
}

// extend renews the lease, unless it lasts beyond a time.
func (s *SharedRights) extend(ctx context.Context, beyond time.Duration) (*Rights, error) {
	s.renewing.Lock()
	defer s.renewing.Unlock()
	if r := s.current.Load(); r.Rights != nil && beyond < r.until {
		return r.Rights, nil
	}
	until := clock.Wall().Monotonic() + s.catalog.rightsLease()
	r, err := s.catalog.rightsWithin(ctx, 0)
	if err == nil {
		s.current.Store(&leasedRights{r, until})
	}
	return r, err
}

// Renew keeps Get from waiting for an object store while the rights are in use. It returns when ctx ends.
func (s *SharedRights) Renew(ctx context.Context) {
	unused := keepRightsFresh
	for s.catalog.folder == "" && clock.Sleep(ctx, clock.Wall(), rightsLease/2) == nil {
		unused += rightsLease / 2
		if s.used.Swap(false) {
			unused = 0
		}
		if unused < keepRightsFresh {
			_, _ = s.extend(ctx, clock.Wall().Monotonic()+rightsLease) // Get reports an error that lasts
		}
	}
}
