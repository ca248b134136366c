package driver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
)

type ticket struct {
	ID      int64  `json:"id"`
	Version int64  `json:"version"`
	Updated string `json:"updated_at"`
}

// A helpdesk is an API with updated_since and offsets, whose tickets change between any two requests.
type helpdesk struct {
	order     func(a, b ticket) int
	exclusive bool // updated_since leaves out its own value
	noDate    bool // the Date header is of no use
	pageSize  int

	mu      sync.Mutex
	random  *rand.Rand
	tickets []ticket
	changes int64
	quiet   bool
}

// now gives two changes in a row the same time.
func (h *helpdesk) now() time.Time { return noon.Add(time.Duration(h.changes/2) * time.Minute) }

func (h *helpdesk) change(i int) {
	if i >= len(h.tickets) {
		i, h.tickets = len(h.tickets), append(h.tickets, ticket{})
	}
	h.tickets[i] = ticket{int64(i), h.changes, h.now().Format(time.RFC3339)}
	h.changes++
}

func (h *helpdesk) serve(_ int, w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	since := r.FormValue("updated_since")
	found := slices.DeleteFunc(slices.Clone(h.tickets), func(t ticket) bool { return t.Updated < since || h.exclusive && t.Updated == since })
	slices.SortFunc(found, h.order)
	skip, _ := strconv.Atoi(r.FormValue("skip"))
	date := h.now()
	if h.noDate {
		date = date.AddDate(1, 0, 0)
	}
	w.Header().Set("Date", date.Format(http.TimeFormat))
	fmt.Fprintf(w, `{"data":%s,"total":%d}`, batchtest.JSON(found[min(skip, len(found)):min(skip+h.pageSize, len(found))]), len(found))
	if !h.quiet {
		h.change(h.random.IntN(len(h.tickets) + 5))
	}
}

// follow polls four times, and counts the current tickets that never came and the versions that came twice.
func (h *helpdesk) follow(t *testing.T, by httpdecl.Increment, restoreEvery int) (lost, doubled int, last position) {
	by.Cursor, by.Parameter = "$.updated_at", "updated_since"
	how := optionList{httpdecl.Items("$.data[*]"), httpdecl.Offset("skip", 0), httpdecl.Total("$.total"), httpdecl.Incremental(by)}
	s, got := newStage(t, h.serve), map[ticket]int{}
	for poll := range 4 {
		h.mu.Lock()
		h.quiet = poll == 3
		h.mu.Unlock()
		last.Tick = 0 // makes the next poll due
		rows, state, err := pollWithRestores[ticket](s, []dataflow.SplitState{{Split: family, Position: []byte(batchtest.JSON(last))}}, restoreEvery, how)
		if last = (position{}); err != nil || json.Unmarshal(state[0].Position, &last) != nil {
			t.Fatal(err, state)
		}
		for _, row := range rows {
			doubled += got[row]
			got[row] = 1
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, current := range h.tickets {
		lost += 1 - got[current]
	}
	return lost, doubled, last
}

// No ticket is lost or doubled while tickets change and the source is restored in mid-poll. Each control lacks one
// protection, and must lose tickets.
func TestIncrementalLosesNothing(t *testing.T) {
	byID := func(a, b ticket) int { return cmp.Compare(a.ID, b.ID) }
	oldest := func(a, b ticket) int { return cmp.Or(cmp.Compare(a.Updated, b.Updated), byID(a, b)) }
	newest := func(a, b ticket) int { return oldest(b, a) }
	for name, tt := range map[string]struct {
		order                      func(a, b ticket) int
		by                         httpdecl.Increment
		exclusive, noDate, control bool
	}{
		"by ID":                      {order: byID},
		"newest first":               {order: newest},
		"oldest first":               {order: oldest, by: httpdecl.Increment{Ascending: true}},
		"oldest first, not declared": {order: oldest},
		"ties at the cursor":         {order: newest, noDate: true},
		"exclusive":                  {order: oldest, by: httpdecl.Increment{Ascending: true, Lookback: "1s"}, exclusive: true, noDate: true},
		"control: no server time":    {order: byID, noDate: true, control: true},
		"control: no lookback":       {order: newest, exclusive: true, noDate: true, control: true},
	} {
		t.Run(name, func(t *testing.T) {
			allLost := 0
			for seed := range 8 {
				size, page, every := 40+seed, 8, 3+2*seed
				if seed == 0 { // large enough to be pruned in mid-poll
					size, page, every = 1500, 200, 1300
				}
				if tt.control {
					every = all
				}
				h := &helpdesk{order: tt.order, exclusive: tt.exclusive, noDate: tt.noDate, pageSize: page, random: rand.New(rand.NewPCG(uint64(seed), 1))}
				for i := range size {
					h.change(i)
				}
				lost, doubled, last := h.follow(t, tt.by, every)
				if allLost += lost; doubled > 0 || len(last.Cursor.Seen) > 2 || !last.Cursor.From.isSet() {
					t.Errorf("seed %d: %d tickets are doubled, and the position is %.300s", seed, doubled, batchtest.JSON(last))
				}
			}
			if (allLost > 0) != tt.control {
				t.Errorf("%d tickets are lost", allLost)
			}
		})
	}
}

// Whether any response has had items is remembered across a restore.
func TestOmittedListAfterARestore(t *testing.T) {
	for first, fails := range map[string]bool{`{"data":[{"id":1}]}`: false, `{}`: true} {
		s := newStage(t, func(n int, w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, []string{first, `{"kind":"list"}`}[min(n, 1)])
		})
		how := optionList{httpdecl.Items("$.data[*]")}
		_, state, err := pollWithRestores[ticket](s, nil, all, how)
		var at position
		if err != nil || json.Unmarshal(state[0].Position, &at) != nil {
			t.Fatal(err, state)
		}
		at.Page = s.URL // makes another request due
		state[0].Position = []byte(batchtest.JSON(at))
		if _, _, err := pollWithRestores[ticket](s, state, all, how); (err != nil) != fails {
			t.Errorf("after %s: got %v", first, err)
		}
	}
}

func TestNextCursorKeepsNotation(t *testing.T) {
	c := &incremental{lookbackTime: time.Second, lookbackNumber: 2}
	for highest, want := range map[string]string{
		"2026-01-31T12:00:00.120+0530": "2026-01-31T11:59:59.120+0530",
		"2026-01-31T12:00:00+00:00":    "2026-01-31T11:59:59+00:00",
		"2026-01-31 12:00:00":          "2026-01-31 11:59:59",
		"2026-01-31":                   "2026-01-30",
		"2999-01-01T00:00:00-05:00":    "2026-03-01T07:06:59-05:00",
		"9007199254740995":             "9007199254740993",
		"1700000002.000100":            "1700000000.000100",
		"1":                            "0",
	} {
		v, err := parseCursor(highest)
		if got := c.nextFrom(cursorState{Highest: v, Began: noon}); err != nil || got.text != want {
			t.Errorf("after %s comes %s, want %s: %v", highest, got.text, want, err)
		}
	}
}

// A poll that is given up after its first page, which has the newest record, leaves the cursor where it was.
func TestFailedPollKeepsCursor(t *testing.T) {
	s := newStage(t, func(n int, w http.ResponseWriter, r *http.Request) {
		switch {
		case r.FormValue("since") != "100":
			fmt.Fprintf(w, `{"data":[%s]}`, items(9, 1))
		case r.FormValue("after") == "":
			fmt.Fprintf(w, `{"data":[%s],"next":"x"}`, items(5, 1))
		case n == 1:
			w.WriteHeader(http.StatusGone)
		default:
			fmt.Fprintf(w, `{"data":[%s]}`, items(2, 1))
		}
	})
	r, err := open[price](s, nil, httpdecl.Every(time.Minute), httpdecl.Items("$.data[*]"), httpdecl.Cursor("$.next", "after"), httpdecl.GiveUp(1, time.Second),
		httpdecl.BadRecords("drop"), httpdecl.Incremental(httpdecl.Increment{Cursor: "$.cents", Parameter: "since", Start: "100"}))
	if err != nil {
		t.Fatal(err)
	}
	if rows, err := take[price](s, r, 2); err != nil || skus(rows) != "A5 A2" {
		t.Errorf("got %q, %v", skus(rows), err)
	}
}

// Each case has the cursors of the first poll, and that of a record which appears before the second.
func TestFutureCursorHidesNothing(t *testing.T) {
	past, future := noon.Add(-6*time.Hour), noon.AddDate(70, 0, 0)
	later := past.Add(time.Minute)
	for name, cursors := range map[string][]any{
		"seconds":      {past.Unix(), future.Unix(), later.Unix()},
		"milliseconds": {future.UnixMilli(), past.UnixMilli(), later.UnixMilli()},
		"wrong unit":   {past.Unix(), past.UnixMilli(), later.Unix()},
		"only record":  {future.Unix(), later.Unix()},
		"local time":   {past.Format(time.DateTime), future.Format(time.DateTime), later.Format(time.DateTime)},
	} {
		s := newStage(t, func(n int, w http.ResponseWriter, _ *http.Request) {
			var tickets []ticket
			for i, cursor := range cursors[:len(cursors)-1+min(n, 1)] {
				tickets = append(tickets, ticket{ID: int64(i), Updated: fmt.Sprint(cursor)})
			}
			w.Header().Set("Date", noon.Format(http.TimeFormat))
			fmt.Fprint(w, batchtest.JSON(tickets))
		})
		how := optionList{httpdecl.Items("$[*]"), httpdecl.Incremental(httpdecl.Increment{Cursor: "$.updated_at"})}
		var last position
		var got []ticket
		for range 3 {
			due := []dataflow.SplitState{{Split: family, Position: []byte(batchtest.JSON(position{Cursor: last.Cursor}))}}
			rows, state, err := pollWithRestores[ticket](s, due, all, how)
			if last = (position{}); err != nil || json.Unmarshal(state[0].Position, &last) != nil {
				t.Fatal(err, state)
			}
			got = append(got, rows...)
		}
		if len(got) != len(cursors) || last.Cursor.From.text != fmt.Sprint(cursors[len(cursors)-1]) {
			t.Errorf("%s: got %v, and the cursor is %s", name, got, last.Cursor.From.text)
		}
	}
	id := unixCursor(future.Unix(), 1)
	state := cursorState{Highest: id, Seen: []seenRecord{{Cursor: id}}, Began: noon}
	if next := new(incremental).nextFrom(state); next.text != id.text {
		t.Errorf("a large ID moves the cursor to %q", next.text)
	}
}
