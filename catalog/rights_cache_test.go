package catalog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// A server that caches rights still sees each change as soon as that has returned.
func TestCachedRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, store := meter.New(0), tablestore.Adapt(objstore.NewMem(time.Now), objstore.Backoff{})
		admin := &Catalog{store: store, clock: clock.Wall()}
		server := &Catalog{store: meter.Table(m, store), clock: clock.Wall()}
		version := int64(0)
		check := func() {
			t.Helper()
			if r, err := server.Rights(t.Context()); err != nil || r.Version() != version {
				t.Fatalf("got %+v, %v; want version %d", r, err, version)
			}
		}
		check()
		for _, changes := range []int{1, 1, keptRights + 5} {
			var g errgroup.Group
			for range changes {
				version++
				user := []string{fmt.Sprint("user", version)}
				g.Go(func() error {
					return admin.ChangeRights(t.Context(), Person{Admin: true}, Default,
						func(g *Grants) { g.Grant(user, AllRights) })
				})
				synctest.Wait()
			}
			if err := g.Wait(); err != nil {
				t.Fatal(err)
			}
			check()
		}
		m.Take()
		for range 100 {
			<-time.After(rightsLease / 10)
			check()
		}
		if log := m.Take(); log.Count() != 10 || log.Count(meter.Get) != 10 {
			t.Errorf("want one GET for each of 10 leases:\n%v", log)
		}
	})
}
