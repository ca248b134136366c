package node

import (
	"context"
	"fmt"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// Pages of a server that answers badly now and then become lines of files, each item
// once, and the job ends by itself.
func TestPagesToFiles(t *testing.T) {
	t.Parallel()
	const pages, each = 5, 300
	asked := 0
	server := httptest.NewServer(nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		if asked++; asked == 2 {
			w.WriteHeader(nethttp.StatusBadGateway)
			return
		}
		page := 0
		fmt.Sscan(r.URL.Query().Get("page"), &page)
		fmt.Fprint(w, "[")
		for i := range each {
			if page >= pages {
				break
			}
			fmt.Fprintf(w, "%s{\"n\":%d}", strings.Repeat(",", min(i, 1)), page*each+i)
		}
		fmt.Fprint(w, "]")
	}))
	defer server.Close()
	out := t.TempDir()
	type item struct {
		N int `json:"n"`
	}
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Jobs: map[string]Build{"prices": func(g *stream.Graph) error {
		answers := stream.Read(g, "prices", http.Answers(http.Source(server.URL, stream.JSON[item](), http.Items("$[*]"), http.PageNumber("page", 0))))
		stream.Write(stream.Map(answers, "values", func(a http.Answer[item]) item { return a.Value }), "out", files.Sink(out, "json"))
		return nil
	}}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(t.Context(), RunRequest{Pack: "prices", Parallelism: 2, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 20 * time.Millisecond}}}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := c.Wait(ctx, 10*time.Millisecond, func([]jobmanager.Info) {}); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(out, "[^.]*"))
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range strings.Fields(string(text)) {
			seen[line]++
		}
	}
	for i := range pages * each {
		if line := fmt.Sprintf(`{"n":%d}`, i); seen[line] != 1 {
			t.Errorf("%s is there %d times", line, seen[line])
		}
	}
	if len(seen) != pages*each {
		t.Errorf("%d lines", len(seen))
	}
}
