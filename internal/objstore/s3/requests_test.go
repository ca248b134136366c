package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/objstore/objstoretest"
	"github.com/weirstream/weir/internal/testenv"
)

func serve(t *testing.T, h http.Handler) Options {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return Options{Bucket: "b", Endpoint: s.URL, AccessKey: "a", SecretKey: "s", PartBytes: minPart}
}

// The server and the proxy that tests and benchmarks use pass the same suite as a real server.
func TestMeteredServerConforms(t *testing.T) {
	testenv.QuickPart(t, "stores")
	objstoretest.Run(t, objstoretest.Options{Ops: 200}, func(t *testing.T) objstore.Store {
		endpoint, _ := url.Parse(serve(t, meter.Server(objstore.NewMem(nil))).Endpoint)
		return open(t, serve(t, meter.New(0).Handler(meter.Proxy(endpoint))))
	})
}

// Each call is one request, which is counted for the call's context, or else for the one that opened the store.
func TestRequestsAreCounted(t *testing.T) {
	var opener, caller objstore.Counter
	ctx, m := t.Context(), meter.New(0)
	s, err := New(objstore.WithCounter(ctx, &opener), serve(t, m.Handler(meter.Server(objstore.NewMem(nil)))))
	if err != nil {
		t.Fatal(err)
	}
	objstore.PutBytesIfAbsent(ctx, s, "a/b", []byte("hello"))
	objstore.ReadAll(ctx, s, "a/b")
	objstore.ReadRange(ctx, s, "a/b", 1, 2)
	for range objstore.All(ctx, s, "a/", "") {
	}
	s.Delete(ctx, "a/b")
	s.Stat(objstore.WithCounter(ctx, &caller), "a/b")
	const want = `PUT    a/b (5 bytes)
GET    a/b (5 bytes)
GET    a/b (2 bytes)
LIST   a/ (0 bytes)
DELETE a/b (0 bytes)
HEAD   a/b (0 bytes)
`
	if got := m.Take().String(); got != want {
		t.Errorf("the server got\n%swant\n%s", got, want)
	}
	got := [...]int64{opener.Writes.Load(), opener.Reads.Load(), caller.Writes.Load(), caller.Reads.Load()}
	if want := [...]int64{2, 2, 0, 1}; got != want {
		t.Errorf("the counters have %v, want %v", got, want)
	}
}

// A burst of requests reuses the connections of the previous one, even if that was for another table.
func TestStoresShareConnections(t *testing.T) {
	const burst = 120
	var arrived, dialed atomic.Int64
	full := []chan struct{}{make(chan struct{}), make(chan struct{})}
	opts := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		n := arrived.Add(1)
		if n%burst == 0 {
			close(full[n/burst-1])
		}
		<-full[(n-1)/burst]
	}))
	var stores []*Store
	for i := range full {
		opts.Prefix = fmt.Sprint("table", i)
		stores = append(stores, open(t, opts))
	}
	trace := httptrace.ClientTrace{ConnectStart: func(_, _ string) { dialed.Add(1) }}
	ctx := httptrace.WithClientTrace(t.Context(), &trace)
	for _, s := range stores {
		var calls sync.WaitGroup
		for range burst {
			calls.Go(func() { s.Stat(ctx, "k") })
		}
		calls.Wait()
	}
	if n := dialed.Load(); n >= 2*burst { // on a busy machine, net/http drops some connections instead of keeping them
		t.Errorf("two bursts of %d requests made %d connections", burst, n)
	}
}

// However many requests the server throttles, the caller learns that it may try again.
func TestThrottledBurstIsRetryable(t *testing.T) {
	testenv.QuickPart(t, "stores")
	opts := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
	}))
	opts.Tries = 2
	s := open(t, opts)
	var calls sync.WaitGroup
	for range 120 {
		calls.Go(func() {
			if _, _, err := s.Get(t.Context(), "k"); !objstore.Retryable(err) {
				t.Errorf("got %v, want an error that can be retried", err)
			}
		})
	}
	calls.Wait()
}
