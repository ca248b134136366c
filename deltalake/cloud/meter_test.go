package cloud

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// A meter records the same requests and round trips above the adapter as below it, so the adapter adds none.
func TestAdapterAddsNoRequests(t *testing.T) {
	m := meter.New(time.Second)
	for name, s := range map[string]deltalake.Store{
		"table":   meter.Table(m, deltalake.NewMemoryStore(nil)),
		"adapter": tablestore.Adapt(m.Store(objstore.NewMem(nil)), objstore.Backoff{}),
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, start := t.Context(), time.Now()
			var puts sync.WaitGroup
			for i := range 1001 {
				puts.Go(func() { s.Put(ctx, fmt.Sprint("a/", i), []byte("abc")) })
			}
			puts.Wait()
			if log := m.Take(); log.Count(meter.Put) != 1001 || log.Matching("a/1000").Bytes() != 3 {
				t.Errorf("%s: the writes were recorded as\n%v", name, log)
			}
			w, _ := s.Create(ctx, "b")
			w.Write([]byte("hello"))
			w.Close()
			s.GetRange(ctx, "b", 1, 2)
			s.Stat(ctx, "b")
			s.Delete(ctx, "b")
			s.Get(ctx, "b")
			for range s.List(ctx, "a/", "") {
			}
			want := meter.Log{
				{Kind: meter.Put, Key: "b", Bytes: 5}, {Kind: meter.Get, Key: "b", Bytes: 2},
				{Kind: meter.Head, Key: "b"}, {Kind: meter.Delete, Key: "b"}, {Kind: meter.Get, Key: "b"},
				{Kind: meter.List, Key: "a/"}, {Kind: meter.List, Key: "a/"},
			}
			if got := m.Take(); !slices.Equal(got, want) || time.Since(start) != 8*time.Second {
				t.Errorf("%s: got in %v\n%vwant in 8s\n%v", name, time.Since(start), got, want)
			}
		})
	}
}
