package catalog

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

// A stalledStore calls stall before each conditional write.
type stalledStore struct {
	deltalake.Store
	stall func()
}

func (s stalledStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	s.stall()
	return s.Store.PutIfAbsent(ctx, path, data)
}

// slowWriter returns a catalog whose first write stalls until another has written and deleted that version.
func slowWriter(t *testing.T, write func(other *Catalog, i int) error) *Catalog {
	other, err := Open(t.Context(), t.TempDir(), clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	overtake := sync.OnceFunc(func() {
		for i := range keptRights + 2 {
			if err := write(other, i); err != nil {
				t.Error(err)
			}
		}
	})
	return &Catalog{store: stalledStore{other.store, overtake}, folder: other.folder, clock: other.clock}
}

func TestSlowWriterGetsNoHeldLock(t *testing.T) {
	c := slowWriter(t, func(other *Catalog, _ int) error {
		_, err := other.Lock(t.Context(), "a", "t", "fast", time.Hour)
		return err
	})
	if got, err := c.Lock(t.Context(), "a", "t", "slow", time.Hour); got || err != nil {
		t.Errorf("Lock = %v, %v, although another has the lock", got, err)
	}
}

func TestSlowWriterLosesNoGrant(t *testing.T) {
	grant := func(c *Catalog, i int) error {
		return c.ChangeRights(t.Context(), Person{Admin: true}, Default,
			func(g *Grants) { g.Grant([]string{fmt.Sprint("user", i)}, AllRights) })
	}
	c := slowWriter(t, grant)
	if err := grant(c, -1); err != nil {
		t.Fatal(err)
	}
	r, err := c.Rights(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got, want := len(r.Rows()), keptRights+3; got != want {
		t.Errorf("%d users have rights, want %d", got, want)
	}
}
