package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
)

// A house is all that a Runner speaks to, in memory.
type house struct {
	t    *testing.T
	book *book.Book
	r    *Runner

	// What the next runner starts with.
	store objstore.Store
	keep  time.Duration
	bytes int64
	old   bool // the log drops book.Upgrade, and so stays at version 1 of the book

	mu      sync.Mutex
	nodes   []Node
	ran     []string // keys, each once
	had     map[string]bool
	full    map[string]string // the newest key of each plain one
	jobs    map[string]error
	told    []string
	stopped []string // processes and jobs
	table   time.Time
	file    FileTimes
	// version is that of table, records where a topic ends.
	version, records int64
	revoked          string // whose rights have ended
	// run answers for a process; nil: it succeeds at once.
	run func(p Process) *Ended
}

func (h *house) Run(node string, p Process) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.had[p.Key] {
		return
	}
	h.had[p.Key] = true
	h.full[plain(p.Key)] = p.Key
	h.ran = append(h.ran, plain(p.Key))
	end := &Ended{}
	if h.run != nil {
		end = h.run(p)
	}
	if end != nil {
		go h.r.Said(p.Key, *end)
	}
}

var runInstance = regexp.MustCompile(`~\w+`)

// plain returns a key without the instance of its run.
func plain(key string) string { return runInstance.ReplaceAllString(key, "") }

// said ends the process with a plain key.
func (h *house) said(key string, e Ended) {
	h.mu.Lock()
	key = h.full[key]
	h.mu.Unlock()
	h.r.Said(key, e)
}

// answer sets what processes answer from now on.
func (h *house) answer(f func(Process) *Ended) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.run = f
}

func (h *house) Forget(_ string, p Process) { h.stop(p.Key) }

func (h *house) stop(key string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = append(h.stopped, plain(key))
}

func (h *house) Submit(_ context.Context, _, mark, name string, j schedule.Job) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, ok := h.jobs[mark]; !ok {
		h.jobs[mark] = nil
		h.ran = append(h.ran, fmt.Sprintf("job %s %s %v", plain(mark), name, j.Parameters))
	}
	return nil
}

func (h *house) State(_ context.Context, mark string, endless bool) (bool, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !endless, h.jobs[mark]
}

func (h *house) Cancel(_ context.Context, mark string) { h.stop(mark) }

func (h *house) Table(context.Context, string) (int64, time.Time, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.version, h.table, nil
}

func (h *house) Topic(context.Context, string, string) (int64, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.records, nil
}

func (h *house) File(context.Context, string) (FileTimes, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.file, nil
}

// start starts a Runner over the book; the one before must be closed.
func (h *house) start() {
	h.mu.Lock() // it is asked for nodes first
	defer h.mu.Unlock()
	old := h.old
	h.r = Start(Options{Book: h.book, Tasks: h, Jobs: h, Look: h,
		Archive: archive.New(archive.Options{Store: h.store, Age: h.keep, Bytes: h.bytes}),
		May: func(by string) error {
			h.mu.Lock()
			defer h.mu.Unlock()
			if by == h.revoked && by != "" {
				return errors.New("the token of " + by + " was revoked")
			}
			return nil
		},
		Append: func(entry []byte) (any, error) {
			if old && strings.Contains(string(entry), `{"upgrade":`) {
				entry = []byte(`{"at_us":1,"do":[]}`)
			}
			return h.book.Apply(entry), nil
		},
		Nodes: func() []Node {
			h.mu.Lock()
			defer h.mu.Unlock()
			return slices.Clone(h.nodes)
		},
		Tell: func(_ context.Context, n book.News, _ schedule.Alerts) error {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.told = append(h.told, fmt.Sprint(n.What, " ", n.Run))
			return nil
		},
	})
}

// inHouse runs f in a bubble, whose clock begins at 2000-01-01 00:00 UTC.
func inHouse(t *testing.T, f func(h *house)) {
	synctest.Test(t, func(t *testing.T) {
		h := &house{t: t, book: book.New(), nodes: []Node{{Name: "n1", Places: 2}}, jobs: map[string]error{}, had: map[string]bool{}, full: map[string]string{}, store: objstore.NewMem(time.Now)}
		h.start()
		defer func() { h.r.Close() }()
		f(h)
	})
}

func (h *house) submit(text string) {
	h.t.Helper()
	d, err := schedule.Parse("x.yaml", []byte(text), nil)
	if err != nil {
		h.t.Fatal(err)
	}
	times, err := d.Schedule.Times()
	if err != nil {
		h.t.Fatal(err)
	}
	s := &book.Submit{DAG: *d, By: "anna"}
	h.book.Look(func(b *book.State) { s.Next = NextDue(b, d, times, time.Now()) })
	h.do(book.Command{Submit: s})
}

func (h *house) do(c book.Command) {
	h.t.Helper()
	if _, err := h.r.Do(c); err != nil {
		h.t.Fatal(err)
	}
}

// pass lets time go by and everything settle.
func (h *house) pass(d time.Duration) {
	if err := clock.Sleep(h.t.Context(), clock.Wall(), d); err != nil {
		h.t.Error(err)
	}
	synctest.Wait()
}

// keys returns what ran, and forgets it.
func (h *house) keys() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	defer func() { h.ran = nil }()
	return strings.Join(h.ran, " ")
}

// Runs begin when they are due, one after the other; what nobody could run is made up for once.
func TestDue(t *testing.T) {
	inHouse(t, func(h *house) {
		h.submit("{dag: d, schedule: {cron: '0 2 * * *'}, tasks: {a: {shell: ls}}}")
		h.pass(26*time.Hour + time.Minute)
		if got := h.keys(); got != "d/2000-01-01T02:00Z/a/1 d/2000-01-02T02:00Z/a/1" {
			t.Errorf("two days: %s", got)
		}
		h.r.Close()
		h.pass(72 * time.Hour)
		h.start()
		h.pass(time.Minute)
		if got := h.keys(); got != "d/2000-01-05T02:00Z/a/1" {
			t.Errorf("after three days without a leader: %s", got)
		}
	})
}

// A run that takes longer than a day does not overlap the next, which begins when it has ended.
func TestOverlap(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended {
			time.AfterFunc(30*time.Hour, func() { h.r.Said(p.Key, Ended{}) })
			return nil
		})
		h.submit("{dag: d, schedule: {cron: '0 2 * * *'}, tasks: {a: {shell: ls}}}")
		h.pass(31 * time.Hour) // until the 2nd, 07:00
		if got := h.keys(); got != "d/2000-01-01T02:00Z/a/1" {
			t.Errorf("while the first runs: %s", got)
		}
		h.pass(2 * time.Hour)
		if got := h.keys(); got != "d/2000-01-02T02:00Z/a/1" {
			t.Errorf("when it has ended: %s", got)
		}
	})
}

// A task that fails twice passes in its third try, after its pauses; a run that fails for good
// is told once.
func TestRetries(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended {
			if p.Env["WEIR_TASK"] == "a" && p.Env["WEIR_TRY"] < "3" || p.Env["WEIR_TASK"] == "b" {
				return &Ended{Exit: 1, Reason: "no disk"}
			}
			return &Ended{}
		})
		h.submit("{dag: d, tasks: {a: {shell: ls, retries: 3, retry_delay: 1m, retry_max_delay: 90s}, b: {shell: ls, after: a}}, alerts: {failure: ops}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual, End: time.Now().UnixMicro()}})
		h.pass(2*time.Minute + 29*time.Second)
		if got := h.keys(); got != "d/manual-1/a/1 d/manual-1/a/2" {
			t.Errorf("before the second pause is over: %s", got)
		}
		h.pass(time.Minute)
		if got := h.keys(); got != "d/manual-1/a/3 d/manual-1/b/1" {
			t.Errorf("after it: %s", got)
		}
		if got := fmt.Sprint(h.told); got != "[failed manual-1]" {
			t.Errorf("people heard %s", got)
		}
	})
}

// Without the rights of who submitted a DAG nothing of it begins, people hear of it, and what
// runs ends by itself.
func TestRightsEnd(t *testing.T) {
	inHouse(t, func(h *house) {
		h.submit("{dag: d, tasks: {a: {shell: ls}, b: {shell: ls, after: a, retries: 3}}, alerts: {failure: ops}}")
		h.answer(func(p Process) *Ended {
			h.revoked = "anna"
			return &Ended{}
		})
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
		h.pass(time.Hour)
		if got := h.keys(); got != "d/manual-1/a/1" {
			t.Errorf("it ran %s", got)
		}
		h.book.Look(func(s *book.State) {
			if got := s.Runs["d/manual-1"]; got.Phase != book.Failed || !strings.HasPrefix(got.Tasks["b"].Reason, "anna submitted d, whose tasks run with those rights: the token of anna was revoked") {
				t.Errorf("the run is %s: %s", got.Phase, got.Tasks["b"].Reason)
			}
		})
		if got := fmt.Sprint(h.told); got != "[failed manual-1]" {
			t.Errorf("people heard %s", got)
		}
	})
}

// A process that says so fails for good, whatever its exit code; once it is cleared it has its
// retries again.
func TestFailsForGood(t *testing.T) {
	inHouse(t, func(h *house) {
		var saw []string
		h.answer(func(p Process) *Ended {
			saw = append(saw, p.Env["WEIR_TRY"]+" left "+p.Env["WEIR_RETRIES_LEFT"]+" at "+p.Env["WEIR_TRY_BEGAN"][:19])
			if p.Env["WEIR_TRY"] == "2" {
				return &Ended{Exit: 3, Answer: json.RawMessage(`{"fail": "no such shop"}`)}
			}
			return &Ended{Exit: 1}
		})
		h.submit("{dag: d, tasks: {a: {shell: ls, retries: 2, retry_delay: 1m}}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
		h.pass(time.Hour)
		h.book.Look(func(s *book.State) {
			if got := s.Runs["d/manual-1"].Tasks["a"]; got.Phase != book.Failed || got.Reason != "no such shop" {
				t.Errorf("got %s: %s", got.Phase, got.Reason)
			}
		})
		h.do(book.Command{Clear: &book.Clear{Run: "d/manual-1", Tasks: []string{"a"}}})
		h.pass(time.Second)
		if got := strings.Join(saw, ", "); got != "1 left 2 at 2000-01-01T00:00:00, 2 left 1 at 2000-01-01T00:01:00, 3 left 2 at 2000-01-01T01:00:00" {
			t.Errorf("it saw %s", got)
		}
	})
}

// Only until ties a wait to the end of its run's interval, which may be ahead in a run that a user has started.
func TestWaitBeforeIntervalEnds(t *testing.T) {
	for wait, passes := range map[string]bool{"{for: 1s}": true, "{until: '00:00'}": false} {
		inHouse(t, func(h *house) {
			h.submit("{dag: d, tasks: {w: {wait: " + wait + "}, b: {shell: ls, after: w}}}")
			h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual, End: time.Now().AddDate(0, 0, 1).UnixMicro()}})
			h.pass(time.Minute)
			if got := h.keys(); strings.Contains(got, "/b/") != passes {
				t.Errorf("a minute into the wait %s, these tasks have run: %q", wait, got)
			}
		})
	}
}

// A task that depends on its past begins when it has succeeded in the run before.
func TestPast(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended {
			if p.Env["WEIR_TRY"] == "1" && p.Env["WEIR_RUN_DAY"] == "1999-12-31" {
				return &Ended{Exit: 1}
			}
			return &Ended{}
		})
		h.submit("{dag: d, schedule: '0 2 * * *', tasks: {a: {shell: ls, depends_on_past: true}}}")
		h.pass(50 * time.Hour)
		if got := h.keys(); got != "d/2000-01-01T02:00Z/a/1" {
			t.Errorf("after a failure: %s", got)
		}
		h.book.Look(func(s *book.State) {
			run := s.Runs["d/2000-01-02T02:00Z"]
			if why := h.r.Waits(s, run, s.Task(run, "a")); why != "it waits until a has succeeded in run 2000-01-01T02:00Z, where it is failed" {
				t.Errorf("it says %q", why)
			}
		})
		h.do(book.Command{Clear: &book.Clear{Run: "d/2000-01-01T02:00Z", Tasks: []string{"a"}}})
		h.pass(time.Minute)
		if got := h.keys(); got != "d/2000-01-01T02:00Z/a/2 d/2000-01-02T02:00Z/a/1 d/2000-01-03T02:00Z/a/1" {
			t.Errorf("when it was cleared: %s", got)
		}
	})
}

// A node without places ends what runs there, and gets no more.
func TestLeftNode(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended {
			h.nodes = []Node{{Name: "n1", Places: 0}, {Name: "n2", Places: 1}}
			time.AfterFunc(time.Minute, func() { h.r.Said(p.Key, Ended{}) })
			return nil
		})
		h.submit("{dag: d, tasks: {a: {shell: ls}, b: {shell: ls, after: a}}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
		h.pass(time.Hour)
		h.book.Look(func(s *book.State) {
			r := s.Runs["d/manual-1"]
			if a, b := r.Tasks["a"].Tries[0], r.Tasks["b"].Tries[0]; r.Phase != book.Succeeded || a.Node != "n1" || b.Node != "n2" {
				t.Errorf("%s: a ran on %s, b on %s", r.Phase, a.Node, b.Node)
			}
		})
	})
}

// A process whose task manager is gone counts as failed, a lease after it was missed; until
// then it may be back.
func TestLostNode(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended { return nil })
		h.submit("{dag: d, tasks: {a: {shell: ls, retries: 1, retry_delay: 1s}}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
		h.pass(time.Minute)
		h.mu.Lock()
		h.nodes = []Node{{Name: "n2", Places: 1}}
		h.mu.Unlock()
		h.pass(8 * time.Second)
		if got := h.keys(); got != "d/manual-1/a/1" {
			t.Errorf("within the lease: %s", got)
		}
		h.pass(20 * time.Second)
		if got := h.keys(); got != "d/manual-1/a/2" {
			t.Errorf("after it: %s", got)
		}
	})
}

// The next leader goes on with what the last one wrote down: nothing begins twice.
func TestNextLeader(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended { return nil })
		h.submit("{dag: d, tasks: {a: {shell: ls}, j: {job: x.wj, parameters: {day: '${run:day}'}}, b: {shell: ls, after: [a, j]}}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual, Start: time.Now().UnixMicro()}})
		h.pass(10 * time.Second)
		h.r.Close()
		h.start()
		h.pass(10 * time.Second)
		if got := h.keys(); got != "d/manual-1/a/1 job d/manual-1/j/1 d-j map[day:2000-01-01]" {
			t.Errorf("two leaders ran %s", got)
		}
		h.said("d/manual-1/a/1", Ended{Answer: json.RawMessage(`{"result": 7}`)})
		h.answer(func(p Process) *Ended {
			if string(p.Results) != `{"a":7,"j":null}` {
				t.Errorf("b sees %s", p.Results)
			}
			return &Ended{}
		})
		h.pass(time.Second)
		if got := h.keys(); got != "d/manual-1/b/1" {
			t.Errorf("then %s", got)
		}
	})
}

// Backfill makes each interval's run once that is missing, so many at a time.
func TestBackfill(t *testing.T) {
	inHouse(t, func(h *house) {
		h.submit("{dag: d, schedule: '@daily', tasks: {a: {shell: ls}}}")
		h.pass(49 * time.Hour) // runs of the 2nd and 3rd
		h.keys()
		day := func(d int) int64 { return time.Date(1999, 12, 30+d, 0, 0, 0, 0, time.UTC).UnixMicro() }
		h.do(book.Command{Backfill: &book.Fill{DAG: "d", Fill: &book.Backfill{Next: day(1), To: day(4) + 1, AtOnce: 1}}})
		h.pass(time.Minute)
		if got := h.keys(); got != "d/1999-12-31T00:00Z/a/1 d/2000-01-01T00:00Z/a/1" {
			t.Errorf("backfill ran %s", got)
		}
	})
}

// A run begins for each version of a table, and knows which it is; one that was there when the DAG
// came is none.
func TestNews(t *testing.T) {
	inHouse(t, func(h *house) {
		var versions []string
		h.answer(func(p Process) *Ended {
			versions = append(versions, p.Env["WEIR_PARAMETERS"])
			return &Ended{}
		})
		h.table, h.version = time.Now().Add(-time.Hour), 3
		h.submit("{dag: d, schedule: {table: silver/t}, tasks: {a: {shell: ls}}}")
		for range 2 {
			h.pass(time.Minute)
			h.mu.Lock()
			h.table, h.version = time.Now(), h.version+2
			h.mu.Unlock()
		}
		h.pass(time.Minute)
		if got := strings.Join(versions, " "); got != `{"version":"5","version_before":"-1"} {"version":"7","version_before":"5"}` {
			t.Errorf("runs for %s", got)
		}
	})
}

// Records of a topic begin a run, and no more of them none.
func TestTopic(t *testing.T) {
	inHouse(t, func(h *house) {
		h.submit("{dag: d, schedule: {topic: orders}, tasks: {a: {shell: ls}}}")
		for i, want := range []int{0, 1, 1, 2} {
			h.mu.Lock()
			h.records = []int64{0, 5, 5, 6}[i]
			h.mu.Unlock()
			h.pass(time.Minute)
			h.mu.Lock()
			if len(h.ran) != want {
				t.Errorf("with %d records %v ran", h.records, h.ran)
			}
			h.mu.Unlock()
		}
	})
}

// A file begins a run when it arrives, however old it is. An upgrade from a release that stored only modification times
// does not repeat the last run.
func TestFileSchedule(t *testing.T) {
	inHouse(t, func(h *house) {
		h.submit("{dag: d, schedule: {file: '*.csv'}, tasks: {a: {shell: ls}}}")
		at := func(minute int) time.Time { return time.Date(2000, 1, 1, 0, minute, 0, 0, time.UTC) }
		h.pass(3 * time.Minute)
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual, Seen: map[string]int64{"file:*.csv": at(1).UnixMicro()}}})
		for _, tt := range []struct{ modified, arrived, runs int }{{1, 2, 1}, {4, 4, 2}, {4, 4, 2}, {4, 6, 3}, {4, 6, 3}} {
			h.mu.Lock()
			h.file = FileTimes{at(tt.modified), at(tt.arrived)}
			h.mu.Unlock()
			h.pass(time.Minute)
			h.mu.Lock()
			if len(h.ran) != tt.runs {
				t.Errorf("with %+v, %v ran", tt, h.ran)
			}
			h.mu.Unlock()
		}
	})
}

// Places of nodes and of pools bound what runs at once, and the urgent ones go first.
func TestPlaces(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended { return nil })
		h.do(book.Command{Pool: &book.Pool{Name: "db", Places: 1}})
		h.submit("{dag: d, tasks: {a: {shell: ls, pool: db}, b: {shell: ls, pool: db, priority: 1}, c: {shell: ls}, e: {shell: ls}, w: {wait: {for: 5s}}}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "d", Kind: book.Manual}})
		h.pass(time.Second)
		if got := h.keys(); got != "d/manual-1/b/1 d/manual-1/c/1" {
			t.Errorf("at first %s", got)
		}
		h.said("d/manual-1/b/1", Ended{})
		h.pass(time.Second)
		if got := h.keys(); got != "d/manual-1/a/1" {
			t.Errorf("then %s", got)
		}
	})
}

// A DAG that makes up for years shares the places with others.
func TestTurns(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(p Process) *Ended { return nil })
		h.submit("{dag: old, schedule: {cron: '@daily', start: 1990-01-01, catchup: true}, max_active_runs: 16, tasks: {a: {shell: ls}}}")
		h.submit("{dag: new, tasks: {a: {shell: ls}, b: {shell: ls}}}")
		h.pass(time.Second)
		if got := h.keys(); got != "old/1990-01-02T00:00Z/a/1 old/1990-01-03T00:00Z/a/1" {
			t.Errorf("alone it has %s", got)
		}
		h.do(book.Command{Begin: &book.Begin{DAG: "new", Kind: book.Manual}})
		h.pass(time.Second)
		for _, tt := range [][2]string{{"old/1990-01-02T00:00Z/a/1", "new/manual-1/a/1"}, {"old/1990-01-03T00:00Z/a/1", "old/1990-01-04T00:00Z/a/1"}} {
			h.said(tt[0], Ended{})
			h.pass(time.Second)
			if got := h.keys(); got != tt[1] {
				t.Errorf("the place of %s goes to %s, want %s", tt[0], got, tt[1])
			}
		}
	})
}
