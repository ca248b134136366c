package driver

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
)

func skus(rows []price) string {
	var out []string
	for _, p := range rows {
		if "A"+fmt.Sprint(p.Cents/100) != p.SKU {
			return fmt.Sprintf("%+v is torn", p)
		}
		out = append(out, p.SKU)
	}
	return strings.Join(out, " ")
}

// Every way to the next page gives all items once, whatever the server answers in
// between, and also when the job is restored after every few of them.
func TestPages(t *testing.T) {
	const pages, each = 3, 5
	body := func(page int, next string) string {
		return fmt.Sprintf(`{"next":%s,"items":[%s]}`, next, items(page*each, each))
	}
	page := func(r *http.Request) (n int) {
		fmt.Sscan(r.URL.Query().Get("page"), &n)
		return n
	}
	for _, tt := range []struct {
		name   string
		how    httpdecl.SourceOption
		answer func(w http.ResponseWriter, r *http.Request) string
	}{
		{"link", httpdecl.NextLink(), func(w http.ResponseWriter, r *http.Request) string {
			if n := page(r); n+1 < pages {
				w.Header().Add("Link", `</first>; rel="first", `+fmt.Sprintf(`<?page=%d>; title="a, b"; rel="next"`, n+1))
			}
			return body(page(r), "1")
		}},
		{"address", httpdecl.NextPath("$.next"), func(_ http.ResponseWriter, r *http.Request) string {
			if n := page(r); n+1 < pages {
				return body(n, fmt.Sprintf(`"/more?page=%d"`, n+1))
			}
			return body(page(r), "null")
		}},
		{"cursor", httpdecl.Cursor("$.next", "page"), func(_ http.ResponseWriter, r *http.Request) string {
			if n := page(r); n+1 < pages {
				return body(n, fmt.Sprint(n+1))
			}
			return body(page(r), `""`)
		}},
		{"number", httpdecl.PageNumber("page", 0), func(_ http.ResponseWriter, r *http.Request) string {
			if n := page(r); n < pages {
				return body(n, "7")
			}
			return `{"items":[]}`
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newStage(t, func(n int, w http.ResponseWriter, r *http.Request) {
				switch text := tt.answer(w, r); n % 6 {
				case 0:
					w.WriteHeader(http.StatusInternalServerError)
				case 1:
					w.Header().Set("Retry-After", "120")
					w.WriteHeader(http.StatusTooManyRequests)
				case 2:
					fmt.Fprint(w, "<html>please wait</html>")
				case 3:
					w.Header().Set("Content-Length", fmt.Sprint(len(text)))
					fmt.Fprint(w, text[:len(text)/2])
				default:
					fmt.Fprint(w, text)
				}
			})
			var got []price
			var at []dataflow.SplitState
			for ended := false; !ended; {
				r, err := open[price](s, at, tt.how, httpdecl.Items("$.items[*]"))
				if err != nil {
					t.Fatal(err)
				}
				rows, err := take[price](s, r, 4)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, rows...)
				at, ended = r.Snapshot(), r.Ended()
				r.Close()
			}
			want := make([]string, pages*each)
			for i := range want {
				want[i] = fmt.Sprintf("A%d", i)
			}
			if skus(got) != strings.Join(want, " ") {
				t.Errorf("the rows are %s", skus(got))
			}
		})
	}
}

// The address is read at every multiple of the interval, for the time it is read for; of
// times that passed while nobody read, the newest is, or all.
func TestEvery(t *testing.T) {
	every, cron := httpdecl.Every(15*time.Minute), httpdecl.Cron("20,25 * * * *", "")
	for _, tt := range []struct {
		name    string
		options []httpdecl.SourceOption
		want    string
	}{
		{"newest", []httpdecl.SourceOption{every}, "12:00 12:15 13:30 13:45"},
		{"all", []httpdecl.SourceOption{every, httpdecl.CatchUp()}, "12:00 12:15 12:30 12:45 13:00 13:15 13:30 13:45"},
		{"cron", []httpdecl.SourceOption{cron}, "12:20 12:25 13:25 14:20"},
		{"all of cron", []httpdecl.SourceOption{cron, httpdecl.CatchUp()}, "12:20 12:25 13:20 13:25 14:20"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, items(1, 1)) })
			read := func(at []dataflow.SplitState, n int) (times []string, now []dataflow.SplitState) {
				r, err := open[httpdecl.Answer[price]](s, at, tt.options...)
				if err != nil {
					t.Fatal(err)
				}
				defer r.Close()
				rows, err := take[httpdecl.Answer[price]](s, r, n)
				if err != nil {
					t.Fatal(err)
				}
				for _, a := range rows {
					times = append(times, a.Tick.Format("15:04"))
					if want := s.URL + "/items?tick=" + strings.ReplaceAll(a.Tick.Format(time.RFC3339), ":", "%3A"); a.URL != want || a.Number != 0 || a.Value.SKU != "A1" {
						t.Errorf("%+v, want the address %s", a, want)
					}
				}
				return times, r.Snapshot()
			}
			times, at := read(nil, 2)
			s.clock.Jump(noon.Add(90 * time.Minute).Sub(s.clock.Now()))
			later, _ := read(at, strings.Count(tt.want, " ")-1)
			if got := strings.Join(append(times, later...), " "); got != tt.want {
				t.Errorf("it was read for %s, want %s", got, tt.want)
			}
		})
	}
}

// A job that is down at its first scheduled times polls for them when it resumes, also after an earlier restart.
func TestCronMissesItsFirstTime(t *testing.T) {
	cron := httpdecl.Cron("20,25 * * * *", "")
	for want, options := range map[string][]httpdecl.SourceOption{
		"13:25 14:20":                   {cron},
		"12:20 12:25 13:20 13:25 14:20": {cron, httpdecl.CatchUp()},
	} {
		s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, items(1, 1)) })
		var at []dataflow.SplitState
		var times []string
		for _, polls := range []int{0, 0, strings.Count(want, ":")} {
			r, err := open[httpdecl.Answer[price]](s, at, options...)
			if err != nil {
				t.Fatal(err)
			}
			if polls > 0 {
				rows, err := take[httpdecl.Answer[price]](s, r, polls)
				if err != nil {
					t.Fatal(err)
				}
				for _, a := range rows {
					times = append(times, a.Tick.Format("15:04"))
				}
			}
			first := at == nil
			at = r.Snapshot()
			r.Close()
			if first {
				s.clock.Jump(noon.Add(90 * time.Minute).Sub(s.clock.Now()))
			}
		}
		if got := strings.Join(times, " "); got != want {
			t.Errorf("it polled for %s, want %s", got, want)
		}
	}
}

// An answer that did not change is not sent again where that was asked for.
func TestOnlyChanged(t *testing.T) {
	s := newStage(t, func(n int, w http.ResponseWriter, r *http.Request) {
		tag := fmt.Sprintf(`"%d"`, n/3)
		w.Header().Set("ETag", tag)
		if r.Header.Get("If-None-Match") == tag {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		fmt.Fprint(w, items(n, 1))
	})
	r, err := open[price](s, nil, httpdecl.OnlyChanged(), httpdecl.Every(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := take[price](s, r, 3)
	if err != nil || skus(rows) != "A0 A3 A6" {
		t.Errorf("%s, %v", skus(rows), err)
	}
}

// What cannot work is said in a sentence that names the cure.
func TestRefusals(t *testing.T) {
	status := func(n int, text string) func(int, http.ResponseWriter, *http.Request) {
		return func(_ int, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(n); fmt.Fprint(w, text) }
	}
	for _, tt := range []struct {
		name    string
		answer  func(int, http.ResponseWriter, *http.Request)
		options []httpdecl.SourceOption
		want    string
	}{
		{"login", status(401, ""), nil, "401 Unauthorized: set bearer, user with password"},
		{"address", status(404, "no such list"), nil, `404 Not Found ("no such list")`},
		{"down", status(503, ""), nil, "503 Service Unavailable"},
		{"no JSON", status(200, "<html>"), nil, "the answer is no JSON"},
		{"another shape", status(200, `[{"sku":"A1"}]`), nil, "cannot decode it as driver.price"},
		{"long", status(200, `{"sku":"A1234567890"}`), []httpdecl.SourceOption{httpdecl.MaxBytes(10)}, "more than 10 bytes: ask for smaller pages, or set max_bytes"},
		{"next is itself", func(_ int, w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, `{"next":%q}`, r.URL) }, []httpdecl.SourceOption{httpdecl.NextPath("$.next")}, "names itself as its next page"},
		{"next elsewhere", status(200, `{"next":"http://localhost/x"}`), []httpdecl.SourceOption{httpdecl.NextPath("$.next")}, "http.OtherHosts() allows it"},
		{"encoding", func(_ int, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json; charset=klingon")
		}, nil, `no encoding is called "klingon"`},
		{"path", nil, []httpdecl.SourceOption{httpdecl.Items("items")}, `option "items" is "items": want a path such as $.items`},
		{"two ways", nil, []httpdecl.SourceOption{httpdecl.NextLink(), httpdecl.NextPath("$.n")}, "several ways to the next page"},
		{"pages without items", nil, []httpdecl.SourceOption{httpdecl.PageNumber("p", 1)}, "set items"},
		{"two logins", nil, []httpdecl.SourceOption{httpdecl.Bearer("x"), httpdecl.Basic("a", "b")}, "several ways to log in"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newStage(t, tt.answer)
			r, err := open[price](s, nil, tt.options...)
			if err == nil {
				_, err = take[price](s, r, all)
			}
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want %s", err, tt.want)
			}
		})
	}
}

// Headers, logins and parameters are sent, and text comes in the encoding that the
// server names.
func TestRequest(t *testing.T) {
	s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if user != "ann" || password != "p&w" || r.Header.Get("X-Shop") != "7" || r.URL.Query().Get("key") != "a&b" || r.Method != http.MethodPost {
			w.WriteHeader(http.StatusBadRequest)
		}
		w.Header().Set("Content-Type", "application/json; charset=iso-8859-1")
		fmt.Fprint(w, "{\"sku\":\"K\xf6ln\"}")
	})
	r, err := open[price](s, nil, httpdecl.Basic("ann", "p&w"), httpdecl.Header("X-Shop", "7"), httpdecl.Parameter("key", "a&b"), httpdecl.Post("application/json", "{}"))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := take[price](s, r, all)
	if err != nil || !slices.Equal(rows, []price{{SKU: "Köln"}}) {
		t.Errorf("%+v, %v", rows, err)
	}
}

// A token is fetched with the client's credentials, and sent.
func TestOAuth2(t *testing.T) {
	s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == "/token" && r.FormValue("grant_type") == "client_credentials":
			fmt.Fprint(w, `{"access_token":"t1","token_type":"Bearer","expires_in":3600}`)
		case r.Header.Get("Authorization") == "Bearer t1":
			fmt.Fprint(w, items(1, 1))
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	r, err := open[price](s, nil, httpdecl.OAuth2(s.URL+"/token", "shop", "secret", "read"))
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := take[price](s, r, all); err != nil || skus(rows) != "A1" {
		t.Errorf("%s, %v", skus(rows), err)
	}
}

// An answer that cannot be decoded follows the policy, and the others come.
func TestBadRecords(t *testing.T) {
	s := newStage(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `[%s,{"sku":7},%s]`, items(1, 2), items(3, 1))
	})
	r, err := open[price](s, nil, httpdecl.Items("$[*]"), httpdecl.BadRecords(stream.DropBad))
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := take[price](s, r, all); err != nil || skus(rows) != "A1 A2 A3" {
		t.Errorf("%s, %v", skus(rows), err)
	}
}
