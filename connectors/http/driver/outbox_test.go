package driver

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// posting opens both halves of a sink whose batches lie in dir.
func posting(t *testing.T, url, dir string, options ...httpdecl.SourceOption) (spi.Writer, spi.Committer) {
	t.Helper()
	to := httpdecl.To(url, options...)
	json, err := jsoncodec.New(reflect.TypeFor[price]())
	if err != nil || to.Err != nil {
		t.Fatal(err, to.Err)
	}
	env := spi.Env{
		Pipeline: "p", Operator: "out", Parallelism: 1, Connector: dataflow.Connector{Kind: to.Kind, Format: "json", Options: to.Options}, Elem: reflect.TypeFor[price](), Value: json,
		Settings: map[string]string{"lake.root": dir}, Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Count: func(string, int64) {}, Wake: func() {},
	}
	w, err := Sink{}.OpenWriter(t.Context(), env, nil)
	if err == nil {
		err = w.Start(t.Context())
	}
	c, cerr := Sink{}.OpenCommitter(t.Context(), env)
	if err = errors.Join(err, cerr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close(); c.Close() })
	return w, c
}

// A server that keeps to the keys gets each row once, however often it breaks off and a commit is
// repeated; what no checkpoint has is never sent.
func TestPostsOnce(t *testing.T) {
	asked, keys := 0, map[string]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		key := r.Header.Get("Idempotency-Key")
		if err != nil || key == "" || keys[key] != "" && keys[key] != string(body) || r.Header.Get("Authorization") != "Bearer sesame" {
			t.Errorf("%s: %s after %s: %v", key, body, keys[key], err)
		}
		keys[key] = string(body)
		if asked++; asked%2 == 1 { // it has the batch, and the sender does not know
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	defer server.Close()
	dir := t.TempDir()
	w, c := posting(t, server.URL, dir, httpdecl.Batch(3), httpdecl.Bearer("sesame"))
	sent := 0
	write := func(n int) {
		var b batchtest.Batch[price]
		for range n {
			sent++
			*(*price)(b.Extend(1)) = price{Cents: int64(sent)}
		}
		for from := 0; from < n; {
			k, err := w.Write(&b, from)
			if err != nil {
				t.Fatal(err)
			}
			from += k
		}
	}
	for e := range dataflow.Epoch(4) {
		write(10)
		said := make(chan spi.Prepared, 1)
		w.Prepare(e, false, func(p spi.Prepared, err error) {
			if err != nil {
				t.Error(err)
			}
			said <- p
		})
		var handles []dataflow.CommitHandle
		for _, h := range (<-said).Handles {
			handles = append(handles, dataflow.CommitHandle{Data: h})
		}
		for {
			if _, err := c.Commit(t.Context(), e, handles); err == nil {
				break
			} else if errors.Is(err, spi.ErrStop) {
				t.Fatal(err)
			}
		}
		if _, err := c.Commit(t.Context(), e, handles); err != nil { // as after a restart
			t.Fatal(err)
		}
	}
	write(7)
	posting(t, server.URL, dir) // another attempt
	times := map[int64]int{}
	for _, body := range keys {
		var rows []price
		if err := json.Unmarshal([]byte(body), &rows); err != nil || len(rows) > 3 {
			t.Errorf("%s: %v", body, err)
		}
		for _, p := range rows {
			times[p.Cents]++
		}
	}
	for n := range int64(40) {
		if times[n+1] != 1 {
			t.Errorf("row %d was sent %d times", n+1, times[n+1])
		}
	}
	if len(times) != 40 {
		t.Errorf("%d rows were sent", len(times))
	}
}

// A batch that the server refuses for good stops the job, and is still there.
func TestPostRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no price", http.StatusUnprocessableEntity)
	}))
	defer server.Close()
	w, c := posting(t, server.URL, t.TempDir(), httpdecl.Batch(1))
	var b batchtest.Batch[price]
	b.Extend(1)
	if _, err := w.Write(&b, 0); err != nil {
		t.Fatal(err)
	}
	said := make(chan spi.Prepared, 1)
	w.Prepare(1, true, func(p spi.Prepared, _ error) { said <- p })
	handles := []dataflow.CommitHandle{{Data: (<-said).Handles[0]}}
	for range 2 {
		if _, err := c.Commit(t.Context(), 1, handles); !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), "no price") {
			t.Fatal(err)
		}
	}
}

// With the policy drop, a batch whose content is rejected is dropped, but wrong credentials still stop the job.
func TestRejectedBatchIsDropped(t *testing.T) {
	for status, drops := range map[int]bool{http.StatusUnprocessableEntity: true, http.StatusUnauthorized: false, http.StatusNotFound: false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		to := httpdecl.To(server.URL)
		dropped := 0
		to.Options[spi.BadRecordsOption] = string(spi.BadDrop)
		to.Hooks = append(to.Hooks, spi.Hook{Name: "dropped", Dropped: func(n int, _ error) { dropped += n }})
		o := batchtest.Open[price](t, Sink{}, to, t.TempDir())
		if err := o.Commit(o.Prepare(price{}, price{})); (err == nil) != drops || (dropped == 2) != drops {
			t.Errorf("status %d: %d rows are dropped, %v", status, dropped, err)
		}
		server.Close()
	}
}
