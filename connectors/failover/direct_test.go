package failover

import (
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/files"
	weirhttp "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Batches that a sink staged without a chooser are sent once with their keys, also over an outage and a restart, and
// those that the server rejects go to the dead-letter output.
func TestDirectBatchesAreAdopted(t *testing.T) {
	var well atomic.Bool
	came := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(r.Body)
		switch {
		case err != nil || !well.Load():
			http.Error(w, "not now", http.StatusServiceUnavailable)
		case strings.Contains(string(text), "-"):
			http.Error(w, "below zero", http.StatusUnprocessableEntity)
		default:
			came <- r.Header.Get("Idempotency-Key") + " " + string(text)
		}
	}))
	defer server.Close()
	asJSON, err := formats.Codec("json", reflect.TypeFor[Row]())
	if err != nil {
		t.Fatal(err)
	}
	var letters []string
	s := &chain{sinks: targets("http,the errors", weirhttp.To(server.URL), files.Sink(t.TempDir(), "json")), alone: true, most: 1 << 20}
	s.turned = func(rows []Row, whys []error) []Row {
		for _, r := range rows {
			text, err := asJSON.Append(nil, spi.Pointer(&r))
			if err != nil {
				t.Error(err)
			}
			letters = append(letters, string(text))
		}
		return rows
	}
	_, c := openChain(t, s)
	now := clock.NewFake(time.Unix(0, 0))
	c.clock = now
	for key, body := range map[string]string{"0-b": `[{"n":1},{"n":2}]`, "0-c": `[{"n":-3},{"n":4}]`, "0-d": `{"n":5}`, "0-e": `[{"n":6}]`} {
		if err := c.box.Put(t.Context(), "_outbox/p/sink/"+key+".json", []byte(body)); err != nil {
			t.Fatal(err)
		}
	}
	commit := func(epoch dataflow.Epoch, handles ...string) {
		t.Helper()
		var all []dataflow.CommitHandle
		for _, h := range handles {
			all = append(all, dataflow.CommitHandle{Epoch: epoch, Data: []byte(`{"object":"_outbox/p/sink/` + h)})
		}
		if _, err := c.Commit(t.Context(), epoch, all); err != nil {
			t.Fatal(err)
		}
	}
	first := []string{`0-a.json","rows":9}`, `0-b.json","rows":2}`, `0-c.json","rows":2}`} // 0-a was sent before
	commit(1, first...)
	c.Close()
	c, err = s.chooser(t.Context(), c.env)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.clock = now
	commit(1, first...)
	well.Store(true)
	now.Advance(time.Hour)
	commit(2, `0-d.json","rows":1}`)
	commit(3, `0-e.json","rows":1}`)
	commit(1, first...)
	close(came)
	var got []string
	for batch := range came {
		got = append(got, batch)
	}
	if !slices.Equal(got, []string{`0-b [{"n":1},{"n":2}]`, `0-d {"n":5}`, `0-e [{"n":6}]`}) || !slices.Equal(letters, []string{`{"n":-3}`, `{"n":4}`}) {
		t.Errorf("the server has %v, and the dead letters are %v", got, letters)
	}
	for o, err := range c.box.List(t.Context(), "_outbox/", "") {
		t.Errorf("%s is left, %v", o.Path, err)
	}
}
