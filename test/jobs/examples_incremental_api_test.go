package jobs

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// The webhook gets each paid order once, including one that appears after a restart with the time of the cursor.
func TestIncrementalAPI(t *testing.T) {
	t.Setenv("SHOP_TOKEN", "sesame")
	orders := [][3]string{{"#1", "paid", "09"}, {"#2", "open", "10"}, {"#3", "paid", "11"}, {"#4", "paid", "11"}}
	var visible atomic.Int64
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var found []string
		for _, o := range orders[:visible.Load()] {
			if at := "2020-03-01T" + o[2] + ":00:00Z"; at >= r.FormValue("updated_since") && r.Header.Get("Authorization") == "Bearer sesame" {
				found = append(found, fmt.Sprintf(`{"id":%q,"status":%q,"total":"1.25","updated_at":%q}`, o[0], o[1], at))
			}
		}
		offset, _ := strconv.Atoi(r.FormValue("offset"))
		fmt.Fprintf(w, `{"orders":[%s]}`, strings.Join(found[min(offset, len(found)):min(offset+2, len(found))], ","))
	}))
	defer shop.Close()
	requests := make(chan [2]string, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- [2]string{r.Header.Get("Idempotency-Key"), fmt.Sprintf("%s %s %s", r.Method, r.RequestURI, body)}
	}))
	defer hook.Close()

	text, err := os.ReadFile(flowExamples + "incremental_api.yaml")
	rig.Check(t, err)
	f, err := flow.Parse("incremental_api.yaml", text)
	rig.Check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	keys := map[string]bool{}
	expect := func(n int) {
		for before := len(keys); len(keys) == before; {
			select {
			case got := <-requests:
				if want := fmt.Sprintf(`PUT /orders/%%23%d {"id":"#%d","total":1.25}`, n, n); !keys[got[0]] && got[1] != want {
					t.Errorf("got %s, want %s", got[1], want)
				}
				keys[got[0]] = true
			case <-ctx.Done():
				t.Errorf("order %d does not arrive", n)
				return
			}
		}
	}
	options := node.Options{Dir: t.TempDir(), Jobs: map[string]node.Build{f.Name: f.Graph}, CheckpointInterval: 30 * time.Millisecond,
		Settings: map[string]string{"lake.root": t.TempDir()}, Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))}
	visible.Store(3)
	c := cluster.Start(t, options)
	params := map[string]string{"shop": shop.URL, "hook": hook.URL, "every": "1s"}
	c.Submit(node.RunRequest{Pack: f.Name, Parallelism: 1, Params: params})
	expect(1)
	expect(3)
	c.Stop()

	visible.Store(4)
	c.Restart()
	expect(4)
	c.Stop()
}
