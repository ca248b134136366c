package driver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
)

// A poll ends at the common kinds of last page, and at nothing else. A response is "STATUS BODY" or a body; the last
// one is repeated.
func TestEndOfPages(t *testing.T) {
	number, cursor := httpdecl.PageNumber("page", 1), httpdecl.Cursor("$.next", "after")
	page := func(n int, more string) string { return fmt.Sprintf(`{"data":[%s]%s}`, items(n, 1), more) }
	for _, tt := range []struct {
		name      string
		how       httpdecl.SourceOption
		responses []string
		rows, err string
	}{
		{"404 after the last number", number, []string{page(1, ""), page(2, ""), "404 gone"}, "A1 A2", ""},
		{"404 on the first page", number, []string{"404 gone"}, "", "404 Not Found"},
		{"404 for a cursor", cursor, []string{page(1, `,"next":"x"`), "404 expired"}, "A1", "404 Not Found"},
		{"404 for an announced page", number, []string{page(1, `,"has_more":true`), "404 gone"}, "A1", "announced more, but it answers 404"},
		{"404 after no more", number, []string{page(1, `,"has_more":true`), page(2, `,"has_more":false`), "404 gone"}, "A1 A2", ""},
		{"blank announced page", number, []string{page(1, `,"has_more":true`), `{}`}, "A1", "announced more"},
		{"empty announced page", number, []string{page(1, `,"has_more":true`), `{"data":[]}`}, "A1", ""},
		{"error code", number, []string{page(1, ""), `{"data":[],"code":503}`}, "A1", "reports an error"},
		{"null list with a complaint", number, []string{page(1, ""), `{"data":null,"message":"too fast"}`}, "A1", "too fast"},
		{"passing null list", number, []string{page(1, ""), `{"data":null,"code":429}`, page(2, ""), `{"data":null,"code":0,"msg":"done"}`}, "A1 A2", ""},
		{"null list with success", number, []string{page(1, ""), `{"data":null,"message":"OK"}`}, "A1", ""},
		{"passing 202", number, []string{page(1, ""), "202 {}", "202 " + page(2, ""), "204 "}, "A1 A2", ""},
		{"lasting 202", cursor, []string{page(1, `,"next":"x"`), "202 "}, "A1", "202 Accepted"},
		{"no content", number, []string{page(1, ""), "204 "}, "A1", ""},
		{"null list", number, []string{page(1, ""), `{"data":null,"page":2}`}, "A1", ""},
		{"blank object", number, []string{page(1, ""), `{"ok":true,"total":0}`}, "A1", ""},
		{"last page repeated", number, []string{page(1, ""), page(2, "")}, "A1 A2", ""},
		{"equal pages by chance", number, []string{page(1, ""), page(1, ""), page(2, ""), page(2, ""), `{"data":[]}`}, "A1 A1 A2", ""},
		{"parameter ignored", number, []string{page(1, "")}, "A1", `ignore the parameter "page"`},
		{"same cursor on an empty page", cursor, []string{page(1, `,"next":"x"`), `{"data":[],"next":"x"}`}, "A1", ""},
		{"same cursor and no more", cursor, []string{page(1, `,"next":"x"`), page(2, `,"next":"x","has_more":false`)}, "A1 A2", ""},
		{"empty page in between", cursor, []string{`{"data":[],"next":"x"}`, page(1, "")}, "A1", ""},
		{"cycle", cursor, []string{page(1, `,"next":"x"`), page(2, `,"next":"y"`), page(3, `,"next":"x"`)}, "A1 A2", "already read"},
		{"cursor is an object", cursor, []string{page(1, `,"next":{"id":1}`)}, "", "want the path of a string"},
		{"cursor is elsewhere", cursor, []string{page(1, `,"cursor":"x","has_more":true`)}, "", "announces more pages"},
		{"passing error", cursor, []string{page(1, `,"next":"x"`), `{"message":"slow down"}`, page(2, "")}, "A1 A2", ""},
		{"lasting error", cursor, []string{page(1, `,"next":"x"`), `{"data":null,"errors":[{"message":"quota"}]}`}, "A1", "quota"},
		{"omitted list", cursor, []string{page(1, `,"next":"x"`), `{"etag":"e2","meta":{"total":1}}`}, "A1", ""},
		{"omitted list in between", cursor, []string{`{"kind":"list","next":"x"}`, page(1, "")}, "A1", ""},
		{"omitted list, same text", number, []string{page(1, `,"msg":"as you wish"`), `{"msg":"as you wish"}`}, "A1", ""},
		{"omitted list, other text", number, []string{page(1, `,"msg":"as you wish"`), `{"msg":"busy"}`}, "A1", "busy"},
		{"omitted announced list", number, []string{page(1, `,"has_more":true,"page":1`), `{"page":2}`}, "A1", ""},
		{"false for a list", number, []string{page(1, ""), `{"data":false}`}, "A1", ""},
		{"no more results", number, []string{page(1, ""), `{"success":false,"error":"No records found."}`}, "A1", ""},
		{"always 202", number, []string{"202 " + page(1, ""), `202 {"data":[]}`}, "A1", ""},
		{"unknown status", number, []string{page(1, ""), `{"status":"OVER_LIMIT"}`}, "A1", "OVER_LIMIT"},
		{"unknown sentence", number, []string{page(1, ""), `{"Note":"Please call less often"}`}, "A1", "less often"},
		{"nested error", number, []string{page(1, ""), `{"meta":{"code":429}}`}, "A1", "429"},
		{"record of a failure", httpdecl.Items("$"), []string{`{"sku":"A1","cents":100,"status":"failed"}`}, "A1", ""},
		{"mistyped items", number, []string{`{"rows":[1]}`}, "", "correct items"},
		{"items never seen", number, []string{`{"kind":"list","rows":{"A1":{"cents":1}}}`}, "", "correct items"},
		{"items never seen on any page", cursor, []string{`{"kind":"list","next":"x"}`, `{"kind":"list"}`}, "", "correct items"},
		{"optional items", httpdecl.ItemsOptional(), []string{`{"kind":"list"}`}, "", ""},
		{"error despite optional items", httpdecl.ItemsOptional(), []string{`{"error":"denied"}`}, "", "denied"},
		{"error object for an array", httpdecl.Items("$[*]"), []string{`{"error":{"sku":"A0"}}`}, "", "reports an error"},
		{"304 without a condition", number, []string{page(1, ""), "304 "}, "A1", "304 Not Modified"},
		{"invalid UTF-8", number, []string{"{\"data\":[{\"sku\":\"\xf6\"}]}"}, "", "pages after it are not read"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newStage(t, func(n int, w http.ResponseWriter, _ *http.Request) {
				body, status := tt.responses[min(n, len(tt.responses)-1)], 0
				if _, err := fmt.Sscanf(body, "%d ", &status); err == nil {
					w.WriteHeader(status)
					body = body[len("404 "):]
				}
				fmt.Fprint(w, body)
			})
			r, err := open[price](s, nil, httpdecl.Items("$.data[*]"), tt.how)
			if err != nil {
				t.Fatal(err)
			}
			rows, err := take[price](s, r, all)
			if skus(rows) != tt.rows || (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("got %q and %v, want %q and %q", skus(rows), err, tt.rows, tt.err)
			}
		})
	}
}

// A sorted list with duplicates has equal pages, which are not the end.
func TestEqualPagesInTheMiddle(t *testing.T) {
	records := []int{1, 2, 2, 2, 2, 3}
	s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		page, err := strconv.Atoi(r.FormValue("page"))
		if err != nil || page > len(records) {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		fmt.Fprintf(w, "[%s]", items(records[page-1], 1))
	})
	r, err := open[price](s, nil, httpdecl.Items("$[*]"), httpdecl.PageNumber("page", 1))
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := take[price](s, r, all); err != nil || skus(rows) != "A1 A2 A2 A2 A2 A3" {
		t.Errorf("got %s, %v", skus(rows), err)
	}
}

// If the server refuses the page that would show whether equal pages are the end, the source warns.
func TestEqualPagesBeforeARefusal(t *testing.T) {
	for limit, warns := range map[int]bool{50: true, 500: false} {
		s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
			page, err := strconv.Atoi(r.FormValue("page"))
			if err != nil || page > limit {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			fmt.Fprintf(w, "[%s]", items(min(page, 2), 1))
		})
		r, err := open[price](s, nil, httpdecl.Items("$[*]"), httpdecl.PageNumber("page", 1))
		if err != nil {
			t.Fatal(err)
		}
		if rows, err := take[price](s, r, all); err != nil || skus(rows) != "A1 A2" {
			t.Errorf("limit %d: got %s, %v", limit, skus(rows), err)
		}
		if strings.Contains(s.log.String(), "three equal pages") != warns {
			t.Errorf("limit %d: want a warning: %t, got the log %q", limit, warns, s.log.String())
		}
	}
}

// With only_changed, a change on a later page arrives although the first page is the same. The source starts from a
// position with the validator of the first page, as older versions wrote it, and is restarted after each poll.
func TestOnlyChangedPages(t *testing.T) {
	var last atomic.Int64
	s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("If-None-Match") != "":
			w.WriteHeader(http.StatusNotModified)
		case r.FormValue("after") == "":
			w.Header().Set("ETag", `"first"`)
			fmt.Fprintf(w, `{"data":[%s],"next":"x"}`, items(1, 1))
		default:
			fmt.Fprintf(w, `{"data":[%s]}`, items(int(last.Load()), 1))
		}
	})
	state := []dataflow.SplitState{{Split: family, Position: []byte(`{"tick":1772366760000000,"etag":"\"first\""}`)}}
	for i, want := range []string{"A1 A2", "A3", "A4"} {
		last.Store(int64(i + 2))
		r, err := open[price](s, state, httpdecl.Items("$.data[*]"), httpdecl.Cursor("$.next", "after"), httpdecl.OnlyChanged(), httpdecl.Every(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		if rows, err := take[price](s, r, len(strings.Fields(want))); err != nil || skus(rows) != want {
			t.Fatalf("got %s and %v, want %s", skus(rows), err, want)
		}
		state = r.Snapshot()
		r.Close()
	}
}

// A position without the digest of the previous page, as older versions wrote it, is resumed.
func TestPositionWithoutDigest(t *testing.T) {
	s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "page=3&tags=a;b" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprintf(w, "[%s]", items(3, 1))
	})
	old := fmt.Appendf(nil, `{"tick":1772366820000000,"page":"%s/items?page=3&tags=a;b","later":true,"number":3}`, s.URL)
	r, err := open[price](s, []dataflow.SplitState{{Split: family, Position: old}}, httpdecl.Items("$[*]"), httpdecl.PageNumber("page", 1))
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := take[price](s, r, all); err != nil || skus(rows) != "A3" {
		t.Errorf("got %s, %v", skus(rows), err)
	}
}

func TestRelativeLinkAfterRedirect(t *testing.T) {
	s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/items":
			http.Redirect(w, r, "/v2/one", http.StatusMovedPermanently)
		case "/v2/one":
			w.Header().Set("Link", `style.css; rel=preload, <two>; title="a, <b>"; rel = "next", <one>; rel=first`)
			fmt.Fprint(w, items(1, 1))
		case "/v2/two":
			fmt.Fprint(w, items(2, 1))
		default:
			http.NotFound(w, r)
		}
	})
	r, err := open[price](s, nil, httpdecl.NextLink())
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := take[price](s, r, all); err != nil || skus(rows) != "A1 A2" {
		t.Errorf("got %s, %v", skus(rows), err)
	}
}

// Each token works for one request only, and the data is on a second server, which must get no credential.
func TestTokenIsRenewedAndStaysOnItsHost(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization") + r.Header.Get("X-Key") + r.Referer() + r.FormValue("client_secret"); got != "" {
			t.Errorf("the other server got %q", got)
		}
		fmt.Fprint(w, items(1, 1))
	}))
	t.Cleanup(other.Close)
	var valid atomic.Int64
	s := newStage(t, func(n int, w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/token":
			valid.Store(int64(n))
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token":"t%d"}`, n)
		case r.URL.Path == "/moved", r.Header.Get("Authorization") == fmt.Sprint("Bearer t", valid.Swap(-1)):
			http.Redirect(w, r, other.URL, http.StatusTemporaryRedirect)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	r, err := open[price](s, nil, httpdecl.OAuth2(s.URL+"/token", "id", "word"), httpdecl.Header("X-Key", "k"), httpdecl.Parameter("key", "k"), httpdecl.Every(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := take[price](s, r, 3); err != nil || len(rows) != 3 {
		t.Errorf("got %s, %v", skus(rows), err)
	}
	r.Close()
	r, err = open[price](s, nil, httpdecl.OAuth2(s.URL+"/moved", "id", "word"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := take[price](s, r, all); err == nil || !strings.Contains(err.Error(), "the redirect is not followed") {
		t.Errorf("a token URL that redirects to another server: %v", err)
	}
}
