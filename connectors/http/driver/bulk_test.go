package driver

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// An index answers as that of OpenSearch does: it refuses prices that are no numbers, and each third request reaches it and
// is answered by a proxy's error.
type index struct {
	mu    sync.Mutex
	docs  map[string]int64 // versions by id
	asked int
}

func (x *index) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !strings.HasSuffix(r.URL.Path, "/_bulk") {
		fmt.Fprintf(w, `{"count": %d}`, len(x.docs))
		return
	}
	var items []map[string]map[string]any
	failed := false
	for in := bufio.NewScanner(r.Body); in.Scan(); {
		var head map[string]struct {
			ID      string `json:"_id"`
			Version int64
		}
		if err := json.Unmarshal(in.Bytes(), &head); err != nil || head["delete"].ID == "" && !in.Scan() {
			http.Error(w, "no lines", http.StatusBadRequest)
			return
		}
		for op, h := range head {
			had, there := x.docs[h.ID]
			item := map[string]any{"_id": h.ID, "status": 201}
			switch {
			case op == "delete" && !there:
				item["status"] = 404
			case op == "delete":
				delete(x.docs, h.ID)
			case strings.Contains(in.Text(), `"cents":-`):
				item["status"], item["error"] = 400, map[string]string{"type": "mapper_parsing_exception", "reason": "no price"}
			case there && (op == "create" || h.Version < had):
				item["status"], item["error"] = 409, map[string]string{"type": "version_conflict_engine_exception"}
			default:
				x.docs[h.ID] = h.Version
			}
			failed = failed || item["status"] != 201
			items = append(items, map[string]map[string]any{op: item})
		}
	}
	if x.asked++; x.asked%3 == 1 {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	json.NewEncoder(w).Encode(map[string]any{"errors": failed, "items": items}) //nolint:errcheck // the client sees it
}

// indexes gives tests the address of an index: a real one, if WEIR_OPENSEARCH names a server.
func indexes(t *testing.T) (url, name string) {
	t.Helper()
	if url = os.Getenv("WEIR_OPENSEARCH"); url == "" {
		server := httptest.NewServer(&index{docs: map[string]int64{}})
		t.Cleanup(server.Close)
		return server.URL, "prices"
	}
	name = strings.ToLower(t.Name())
	req, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, url+"/"+name, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range []*http.Request{req, mapping(t, url+"/"+name)} {
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
	return url, name
}

// mapping makes an index that takes no prices below 0.
func mapping(t *testing.T, url string) *http.Request {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url, strings.NewReader(`{"mappings": {"properties": {"cents": {"type": "unsigned_long"}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	return req
}

// Each row is a document once, however often its batch is sent, and only those that the index refuses are refused.
func TestBulk(t *testing.T) {
	url, name := indexes(t)
	dir := t.TempDir()
	o := batchtest.Open[price](t, Bulk{}, httpdecl.Bulk(url, name), dir)
	for e := range 5 {
		handles := o.Prepare(price{fmt.Sprint("A", e), 1}, price{fmt.Sprint("B", e), 2})
		again := slices.Clone(handles)
		if err := errors.Join(o.Commit(handles), o.Commit(again)); err != nil {
			t.Fatal(err)
		}
	}
	err := o.Commit(o.Prepare(price{"C", 1}, price{"D", -1}, price{"E", 3}))
	var some *spi.RowsError
	if !errors.As(err, &some) || len(some.Rows) != 1 || some.Rows[0] != 1 {
		t.Errorf("got %v", err)
	}
	if n := documents(t, url, name); n != 12 {
		t.Errorf("the index has %d documents", n)
	}
	drops := batchtest.Open[price](t, Bulk{}, httpdecl.Bulk(url, name, httpdecl.ID("sku"), httpdecl.NewestBy("cents"), httpdecl.BadRecords(spi.BadDrop)), t.TempDir())
	if err := drops.Commit(drops.Prepare(price{"F", 7}, price{"F", 6}, price{"", 8}, price{"F", 9})); err != nil {
		t.Error(err)
	}
	if n := documents(t, url, name); n != 13 {
		t.Errorf("the index has %d documents", n)
	}
}

// A server that is killed while batches are under way has each row once, also where the sink dies before it knows that one
// was taken, and sends it again.
func TestBulkKilled(t *testing.T) {
	testenv.QuickPart(t, "connectors")
	url, name, crash := searching(t)
	lake := t.TempDir()
	o := batchtest.Open[price](t, Bulk{}, httpdecl.Bulk(url, name), lake)
	sent := 0
	for range 2 {
		var rows []price
		for range 10_000 {
			sent++
			rows = append(rows, price{fmt.Sprint("A", sent), int64(sent)})
		}
		handles, kept := o.Prepare(rows...), filepath.Join(t.TempDir(), "kept")
		if err := os.CopyFS(kept, os.DirFS(lake)); err != nil {
			t.Fatal(err)
		}
		died := make(chan struct{})
		go func() {
			defer close(died)
			crash()
		}()
		if err := o.Commit(handles); err != nil {
			t.Fatal(err)
		}
		<-died
		if err := os.CopyFS(lake, os.DirFS(kept)); err != nil {
			t.Fatal(err)
		}
		if err := o.Commit(handles); err != nil {
			t.Fatal(err)
		}
	}
	if n := documents(t, url, name); n != sent {
		t.Errorf("the index has %d documents of %d", n, sent)
	}
}

// documents counts those of an index.
func documents(t *testing.T, url, name string) int {
	t.Helper()
	var said struct{ Count int }
	for _, way := range []string{"/_refresh", "/_count"} {
		resp, err := http.Get(url + "/" + name + way)
		if err != nil {
			t.Fatal(err)
		}
		err = json.NewDecoder(resp.Body).Decode(&said)
		resp.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
	}
	return said.Count
}

// A request that is too large is split, a blocked index is waited for, and an answer without a status is no success.
// Only the row that is too large by itself is rejected.
func TestBulkRejectsOnlyRowsAtFault(t *testing.T) {
	const blocked = `{"type":"cluster_block_exception","reason":"read-only"}`
	var mu sync.Mutex
	var taken strings.Builder
	answers := []string{"", `{"create":{"status":403,"error":` + blocked + `}}`, `{"create":{"status":400,"error":{"type":"index_closed_exception"}}}`, `{"create":{}}`, `{}`}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		body, err := io.ReadAll(r.Body)
		if err != nil || len(body) > 1000 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		item := `{"create":{"status":201}}`
		if len(answers) > 0 {
			item, answers = answers[0], answers[1:]
		} else {
			taken.Write(body)
		}
		if item == "" {
			http.Error(w, `{"error":`+blocked+`}`, http.StatusForbidden)
			return
		}
		fmt.Fprintf(w, `{"items":[%s]}`, strings.Join(slices.Repeat([]string{item}, strings.Count(string(body), "\n")/2), ","))
	}))
	defer server.Close()
	o := batchtest.Open[price](t, Bulk{}, httpdecl.Bulk(server.URL, "prices"), t.TempDir())
	rows := slices.Repeat([]price{{strings.Repeat("x", 200), 1}}, 9)
	rows[6].SKU = strings.Repeat("y", 1000)
	err := o.Commit(o.Prepare(rows...))
	some, ok := errors.AsType[*spi.RowsError](err)
	mu.Lock()
	defer mu.Unlock()
	if n := strings.Count(taken.String(), `"sku"`); !ok || !slices.Equal(some.Rows, []int{6}) || n != 8 {
		t.Errorf("%d rows were indexed, and the error is %v", n, err)
	}
}

func TestBulkDeletes(t *testing.T) {
	url, name := indexes(t)
	schema := column.NewSchema(column.Col("sku", column.Of(column.KindString)), column.Col("cents", column.Of(column.KindLong)))
	o := batchtest.Open[record.Row](t, Bulk{}, httpdecl.Bulk(url, name, httpdecl.ID("sku"), httpdecl.NewestBy("cents")), t.TempDir())
	rows := batchtest.Changes(t, schema, `{"sku":"a","cents":1}`, `{"sku":"b","cents":1}`, `{"sku":"c","cents":1}`,
		`-{"sku":"a"}`, `-{"sku":"b","cents":2}`, `-{"sku":"unknown"}`, `{"sku":"b","cents":9}`)
	if err := o.Commit(o.Prepare(rows...)); err != nil {
		t.Fatal(err)
	}
	if n := documents(t, url, name); n != 2 {
		t.Errorf("the index has %d documents, want b and c", n)
	}
}
