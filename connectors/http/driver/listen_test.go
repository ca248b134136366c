package driver

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// listen opens a source on a free port. home keeps its log.
func listen(s *stage, doors *Doors, home string, restored []dataflow.SplitState, options ...httpdecl.SourceOption) (r *listener, url string) {
	s.t.Helper()
	r, _ = s.reader(doors, map[string]string{"node.dir": home}, restored, options...).(*listener)
	return r, "http://" + r.door.server.addr.String()
}

// reader opens what a job reads of a webhook.
func (s *stage) reader(doors *Doors, settings map[string]string, restored []dataflow.SplitState, options ...httpdecl.SourceOption) spi.Reader {
	s.t.Helper()
	src := httpdecl.Listen("127.0.0.1:0", "/orders", stream.JSON[price](), options...)
	json, err := jsoncodec.New(reflect.TypeFor[price]())
	if err != nil || src.Err != nil {
		s.t.Fatal(err, src.Err)
	}
	c := dataflow.Connector{Kind: src.Kind, Format: "json", Options: src.Options}
	reader, err := Listener{Doors: doors}.Open(s.t.Context(), spi.Env{
		Pipeline: "p", Operator: "orders", Parallelism: 1, Connector: c, Elem: reflect.TypeFor[price](), Value: json, Settings: settings,
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Count: func(string, int64) {},
		Wake: func() {
			select {
			case s.wake <- struct{}{}:
			default:
			}
		},
	}, restored, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return reader
}

func post(t *testing.T, url, body string, headers ...string) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp
}

// What was acknowledged is read once and in order, though the reader begins anew after some of it,
// and a door stays open while one reader takes over from another.
func TestPostedOnce(t *testing.T) {
	s, doors, home := &stage{t: t, wake: make(chan struct{}, 1)}, new(Doors), t.TempDir()
	r, url := listen(s, doors, home, nil)
	var got []price
	sent := 0
	for round := range 6 {
		for range 5 {
			if resp := post(t, url+"/orders", items(sent, 1)); resp.StatusCode != http.StatusNoContent {
				t.Fatal(resp.Status)
			}
			sent++
		}
		some, err := take[price](s, r, 3)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, some...)
		at := r.Snapshot()
		if _, err := take[price](s, r, 1); err != nil { // no checkpoint has it
			t.Fatal(err)
		}
		r.Completed(1, at)
		if round%2 == 0 { // a kill
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			r, url = listen(s, doors, home, at)
			continue
		}
		next, same := listen(s, doors, home, at)
		if err := r.Close(); err != nil || same != url {
			t.Fatal(err, same, url)
		}
		r = next
	}
	rest, err := take[price](s, r, sent-len(got))
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for i := range sent {
		want = append(want, fmt.Sprint("A", i))
	}
	if skus(append(got, rest...)) != strings.Join(want, " ") || r.Lag() != 0 {
		t.Errorf("got %s and %s, %d are left", skus(got), skus(rest), r.Lag())
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := http.Get(url); err == nil {
		t.Error("the door is open without a reader")
	}
}

// Who may not come in, or brings what cannot be a record, hears why; when the log is full it hears
// when to come again.
func TestAnswers(t *testing.T) {
	s, doors := &stage{t: t, wake: make(chan struct{}, 1)}, new(Doors)
	r, url := listen(s, doors, t.TempDir(), nil, httpdecl.Bearer("sesame"), httpdecl.Signed("key", "X-Signature"), httpdecl.MaxBytes(600_000), httpdecl.Quota(1<<20))
	defer r.Close()
	sign := func(body string) []byte {
		h := hmac.New(sha256.New, []byte("key"))
		h.Write([]byte(body))
		return h.Sum(nil)
	}
	large := string(bytes.Repeat([]byte{'x'}, 599_000))
	for _, tt := range []struct {
		name, path, body string
		headers          []string
		want             int
	}{
		{"another path", "/other", "1", nil, 404},
		{"no token", "/orders", "1", nil, 401},
		{"another token", "/orders", "1", []string{"Authorization", "Bearer please"}, 401},
		{"no signature", "/orders", "1", []string{"Authorization", "Bearer sesame"}, 401},
		{"the signature of another body", "/orders", "1", []string{"Authorization", "Bearer sesame", "X-Signature", hex.EncodeToString(sign("2"))}, 401},
		{"hex", "/orders", "1", []string{"Authorization", "Bearer sesame", "X-Signature", "sha256=" + hex.EncodeToString(sign("1"))}, 204},
		{"base64", "/orders", "1", []string{"Authorization", "Bearer sesame", "X-Signature", base64.StdEncoding.EncodeToString(sign("1"))}, 204},
		{"nothing", "/orders", "", []string{"Authorization", "Bearer sesame", "X-Signature", hex.EncodeToString(sign(""))}, 400},
		{"packed", "/orders", "1", []string{"Authorization", "Bearer sesame", "Content-Encoding", "gzip"}, 415},
		{"too much", "/orders", large + large[:1001], []string{"Authorization", "Bearer sesame"}, 413},
		{"the first large one", "/orders", large, []string{"Authorization", "Bearer sesame", "X-Signature", hex.EncodeToString(sign(large))}, 204},
		{"one beyond the quota", "/orders", large, []string{"Authorization", "Bearer sesame", "X-Signature", hex.EncodeToString(sign(large))}, 503},
	} {
		resp := post(t, url+tt.path, tt.body, tt.headers...)
		if resp.StatusCode != tt.want || (tt.want == 503) != (resp.Header.Get("Retry-After") != "") {
			t.Errorf("%s: got %s, want %d", tt.name, resp.Status, tt.want)
		}
	}
}

// A door that others reach is locked and private, or it does not open.
func TestDoorsAreLocked(t *testing.T) {
	cert := httpdecl.Certificate("cert.pem", "key.pem")
	for _, tt := range []struct {
		address string
		options []httpdecl.SourceOption
		want    string
	}{
		{"127.0.0.1:80", nil, ""}, {"localhost:80", nil, ""}, {"[::1]:80", nil, ""},
		{"0.0.0.0:80", nil, "other machines reach"}, {":80", nil, "other machines reach"}, {"shop.example.com:80", []httpdecl.SourceOption{cert}, "other machines reach"},
		{"10.0.0.1:80", []httpdecl.SourceOption{httpdecl.Bearer("x")}, "other machines reach"}, {"10.0.0.1:80", []httpdecl.SourceOption{cert, httpdecl.Bearer("x")}, ""},
		{"80", nil, "want HOST:PORT"},
	} {
		src := httpdecl.Listen(tt.address, "/", stream.JSON[price](), tt.options...)
		err := Listener{}.Check(dataflow.Connector{Kind: src.Kind, Format: "json", Options: src.Options}, nil)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.address, err, tt.want)
		}
	}
}

func TestMethodsPathsAndResponse(t *testing.T) {
	s := &stage{t: t, wake: make(chan struct{}, 1)}
	r, _ := listen(s, new(Doors), t.TempDir(), nil, httpdecl.Methods("GET", "PUT"), httpdecl.Subpaths(), httpdecl.AllowEmpty(), httpdecl.Status(201), httpdecl.Echo())
	defer r.Close()
	for _, tt := range []struct {
		method, path, body string
		status             int
	}{{"PUT", "/orders/7/items", "{}", 201}, {"GET", "/orders", "", 201}, {"POST", "/orders", "{}", 405}, {"PUT", "/orders7", "{}", 404}} {
		got := httptest.NewRecorder()
		r.door.server.ServeHTTP(got, httptest.NewRequestWithContext(t.Context(), tt.method, tt.path, strings.NewReader(tt.body)))
		if got.Code != tt.status || (got.Body.String() == tt.body) != (tt.status == 201) {
			t.Errorf("%v: got %d %q", tt, got.Code, got.Body)
		}
	}
	if first, end := r.door.log.Range(); end-first != 2 {
		t.Errorf("%d records are stored, want 2", end-first)
	}
	for i, wrong := range []httpdecl.SourceOption{httpdecl.Echo(), httpdecl.Status(500), httpdecl.Methods("put")} {
		if httpdecl.Listen("127.0.0.1:0", "/", stream.Text(), wrong).Err == nil {
			t.Errorf("option %d is accepted", i)
		}
	}
}
