package catalog

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

func checkSharedRightsFollow(t *testing.T, admin *Catalog, shared *SharedRights) {
	t.Helper()
	for version := range int64(4) {
		if r, err := shared.Get(t.Context()); err != nil || r.Version() != version {
			t.Fatalf("got %+v, %v; want version %d", r, err, version)
		}
		grant := func(g *Grants) { g.Grant([]string{fmt.Sprint("user", version)}, AllRights) }
		if err := admin.ChangeRights(t.Context(), Person{Admin: true}, Default, grant); err != nil {
			t.Fatal(err)
		}
	}
}

// Shared rights have each change as soon as that has returned.
func TestSharedRightsInFolder(t *testing.T) {
	c, err := Open(t.Context(), t.TempDir(), clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	checkSharedRightsFollow(t, c, c.ShareRights())
}

// In an object store, readers make no request, and unused rights cost none.
func TestSharedRightsAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, store := meter.New(0), tablestore.Adapt(objstore.NewMem(time.Now), objstore.Backoff{})
		shared := (&Catalog{store: meter.Table(m, store), clock: clock.Wall()}).ShareRights()
		go shared.Renew(t.Context())
		checkSharedRightsFollow(t, &Catalog{store: store, clock: clock.Wall()}, shared)
		for range 100 {
			<-time.After(rightsLease * 7 / 5)
			synctest.Wait()
			m.Take()
			if _, err := shared.Get(t.Context()); err != nil || m.Take().Count() > 0 {
				t.Fatalf("a reader has made a request: %v", err)
			}
		}
		<-time.After(2 * keepRightsFresh)
		m.Take()
		<-time.After(keepRightsFresh)
		if log := m.Take(); log.Count() > 0 {
			t.Errorf("unused rights are renewed:\n%v", log)
		}
	})
}

// A change that another writer has just made also waits until the readers have it.
func TestRepeatedChangeOfRightsWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := tablestore.Adapt(objstore.NewMem(time.Now), objstore.Backoff{})
		open := func() *Catalog { return &Catalog{store: store, clock: clock.Wall()} }
		shared := open().ShareRights()
		if _, err := shared.Get(t.Context()); err != nil {
			t.Fatal(err)
		}
		var writers sync.WaitGroup
		for range 2 {
			writers.Go(func() {
				grant := func(g *Grants) { g.Grant([]string{"anna"}, AllRights) }
				if err := open().ChangeRights(t.Context(), Person{Admin: true}, Default, grant); err != nil {
					t.Error(err)
				}
				if r, err := shared.Get(t.Context()); err != nil || r.Version() != 1 {
					t.Errorf("got %+v, %v; want version 1", r, err)
				}
			})
		}
		writers.Wait()
	})
}
