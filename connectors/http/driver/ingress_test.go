package driver

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

// node runs an Ingress and returns where it takes orders.
func node(t *testing.T, lake, dir string) (url string, end func()) {
	t.Helper()
	doors := new(Doors)
	g := &Ingress{Lake: lake, Dir: dir, Log: slog.New(slog.NewTextHandler(io.Discard, nil)), doors: doors,
		Reveal: func(o map[string]string) (map[string]string, error) { return maps.Clone(o), nil }}
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan error)
	go func() { over <- g.Run(ctx, nil) }()
	for url == "" && t.Context().Err() == nil {
		doors.mu.Lock()
		for _, x := range doors.doors {
			url = "http://" + x.server.addr.String() + "/orders"
		}
		doors.mu.Unlock()
	}
	return url, func() {
		cancel()
		if err := <-over; err != nil {
			t.Error(err)
		}
	}
}

// Two nodes take orders while no job reads. One ends, and what it had taken is there at once if the
// store has it, else when it is back. The job, restored in the middle, gets each once, those of a node in order.
func TestNodesTakeWhileNobodyReads(t *testing.T) {
	for _, durable := range []string{"disk", "store"} {
		t.Run(durable, func(t *testing.T) {
			s, lake, dir := &stage{t: t, wake: make(chan struct{}, 1)}, t.TempDir(), t.TempDir()
			options := []httpdecl.SourceOption{httpdecl.Ingress()}
			if durable == "store" {
				options = append(options, httpdecl.InStore())
			}
			src := httpdecl.Listen("127.0.0.1:0", "/orders", stream.JSON[price](), options...)
			g := &dataflow.Graph{Operators: []dataflow.Operator{{Name: "orders", Connector: &dataflow.Connector{Kind: src.Kind, Options: src.Options}}}}
			had, err := PublishDoors(t.Context(), nil, lake, DoorsOf("p", g), nil)
			if err != nil {
				t.Fatal(err)
			}
			a, endA := node(t, lake, filepath.Join(dir, "a"))
			b, endB := node(t, lake, filepath.Join(dir, "b"))
			sent := 0
			send := func(url string, n int) {
				for range n {
					if resp := post(t, url, items(sent, 1)); resp.StatusCode != http.StatusNoContent {
						t.Fatal(resp.Status)
					}
					sent++
				}
			}
			send(a, 5)
			send(b, 5)
			endA()
			if durable == "disk" {
				a, endA = node(t, lake, filepath.Join(dir, "a"))
				send(a, 3)
				defer endA()
			}
			settings := map[string]string{"lake.root": lake}
			r := s.reader(nil, settings, nil, options...)
			got, err := take[price](s, r, 4)
			if err != nil {
				t.Fatal(err)
			}
			at := r.Snapshot()
			if _, err := take[price](s, r, 2); err != nil { // no checkpoint has them
				t.Fatal(err)
			}
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			r = s.reader(nil, settings, at, options...)
			defer r.Close()
			send(b, 2)
			rest, err := take[price](s, r, sent-len(got))
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, rest...)
			for _, of := range [][2]int{{0, 5}, {5, 10}} { // in the order of each node
				var orders []int
				for _, p := range got {
					if n := int(p.Cents / 100); n >= of[0] && n < of[1] {
						orders = append(orders, n)
					}
				}
				if len(orders) != 5 || !slices.IsSorted(orders) {
					t.Errorf("of one node came %v", orders)
				}
			}
			if all := strings.Fields(skus(got)); len(slices.Compact(slices.Sorted(slices.Values(all)))) != sent {
				t.Errorf("%d were sent, and %v came", sent, all)
			}
			if _, err := PublishDoors(t.Context(), nil, lake, nil, had); err != nil { // the job is cancelled
				t.Fatal(err)
			}
			for t.Context().Err() == nil {
				resp, err := http.Get(b)
				if err != nil {
					break
				}
				resp.Body.Close()
			}
			endB()
		})
	}
}

// While no job reads, a node takes as much as the lake and its disk may have of it, and goes on when one does.
func TestIngressKeepsQuota(t *testing.T) {
	s, lake := &stage{t: t, wake: make(chan struct{}, 1)}, t.TempDir()
	options := []httpdecl.SourceOption{httpdecl.Ingress(), httpdecl.Quota(1 << 20)}
	src := httpdecl.Listen("127.0.0.1:0", "/orders", stream.JSON[price](), options...)
	if _, err := PublishDoors(t.Context(), nil, lake, []Door{{"p", "orders", src.Options}}, nil); err != nil {
		t.Fatal(err)
	}
	url, end := node(t, lake, t.TempDir())
	defer end()
	large := `{"sku":"A0","cents":0,"note":"` + strings.Repeat("x", 300_000) + `"}`
	taken := 0
	for post(t, url, large).StatusCode == http.StatusNoContent {
		taken++
	}
	if taken < 3 || taken > 7 {
		t.Errorf("%d records of 0.3 MB were taken, and the quota is 1 MB in the lake and on the disk", taken)
	}
	r := s.reader(nil, map[string]string{"lake.root": lake}, nil, options...)
	defer r.Close()
	unread := taken
	for range 3 * taken {
		// One object in the lake can hold several records, so reading one record may free nothing.
		testenv.Eventually(t, "room for a record", func() bool {
			if unread > 0 {
				got, err := take[price](s, r, 1)
				if err != nil {
					t.Fatal(err)
				}
				unread -= len(got)
			}
			r.Completed(1, r.Snapshot())
			return post(t, url, large).StatusCode == http.StatusNoContent
		})
		unread++
	}
}
