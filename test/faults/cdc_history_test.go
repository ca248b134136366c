package faults

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
)

// Each history draws schemas, keys, types, DML, DDL and session settings from a seed, while the built weir mirrors the
// tables. It kills weir, its connections and sometimes the server. Several times in each history, the Delta tables must
// equal the database. One history in four has a step that Weir does not support. Only then may the flow stop, and its
// reason must name the table. The test prints how many histories ended in each way.
//
// A seed repeats the statements and kills, but not their timing. In the negative control, the comparison must notice
// changes that are made while weir is down.
//
//   - WEIR_CDC_HISTORIES, WEIR_CDC_SEED: The number of histories, and the first seed.
//   - WEIR_CDC_PARALLEL: How many histories run at once. Each needs one of PostgreSQL's ten replication slots.
//   - WEIR_CDC_PROGRAM: Another weir to test, such as an older build.

const (
	stepsPerHistory = 24
	cdcPatience     = 90 * time.Second // until tables that differ fail the test
)

// A cdcSuite runs histories on one server and counts what happened in them.
type cdcSuite struct {
	server  server
	program string
	up      sync.RWMutex // held for reading while statements run, and for writing during a crash
	crashes int          // guarded by up

	mu       sync.Mutex // guards the counts
	outcomes map[string]int
	steps    map[string]int
}

func newSuite(t *testing.T, s server) *cdcSuite {
	program := os.Getenv("WEIR_CDC_PROGRAM")
	if program == "" {
		program = testenv.Weir(t)
	}
	return &cdcSuite{server: s, program: program, outcomes: map[string]int{}, steps: map[string]int{}}
}

func (s *cdcSuite) count(counts map[string]int, what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts[what]++
}

func variable(t *testing.T, name string, otherwise int) int {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		t.Fatalf("%s is %q, want a number", name, text)
	}
	return n
}

// runHistories runs the histories that the WEIR_CDC variables select, and prints their outcomes.
func runHistories(t *testing.T, srv server) {
	s := newSuite(t, srv)
	first, n := variable(t, "WEIR_CDC_SEED", 1), variable(t, "WEIR_CDC_HISTORIES", 4)
	slots := make(chan struct{}, max(1, variable(t, "WEIR_CDC_PARALLEL", 4)))
	var all sync.WaitGroup
	for seed := first; seed < first+n; seed++ {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			outcome := ""
			if !t.Run(fmt.Sprintf("seed-%d", seed), func(t *testing.T) { outcome = s.newHistory(t, seed).run() }) {
				outcome = "failed"
			}
			s.count(s.outcomes, outcome)
		})
	}
	all.Wait()
	t.Logf("outcomes of %d histories from seed %d: %s", n, first, summary(s.outcomes))
	t.Logf("steps: %s", summary(s.steps))
}

func summary(counts map[string]int) string {
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[what], what))
	}
	return strings.Join(parts, ", ")
}

// runControl is the negative control: the comparison must notice changes that weir cannot have seen.
func runControl(t *testing.T, srv server) {
	h := newSuite(t, srv).newHistory(t, 0)
	h.flow.start()
	if reason := h.settle(); reason != "" {
		t.Fatalf("the flow stopped: %s", reason)
	}
	h.flow.kill()
	for range 50 {
		h.execute(h.db.dml())
		if h.difference() != "" {
			return
		}
	}
	t.Error("the tables still count as equal after 50 changes that weir did not see")
}

// A cdcHistory is one seed's sequence of steps.
type cdcHistory struct {
	t       *testing.T
	suite   *cdcSuite
	r       *rand.Rand
	db      database
	flow    *flow
	crashes int      // of the server, when the database last connected
	rounds  int      // rows in progressTable
	mayStop []string // tables that a stop may name
	trace   []string
}

func (s *cdcSuite) newHistory(t *testing.T, seed int) *cdcHistory {
	h := &cdcHistory{t: t, suite: s, r: rand.New(rand.NewPCG(uint64(seed), 1))}
	name := fmt.Sprintf("cdc_%d", seed)
	t.Cleanup(s.up.RUnlock) // the server stays up while the database is removed
	func() {
		s.up.RLock()
		defer s.up.RUnlock()
		defer t.Cleanup(s.up.RLock)
		h.db, h.crashes = s.server.create(t, name, rand.New(rand.NewPCG(uint64(seed), 2))), s.crashes
	}()
	h.execute(step{sql: []string{"CREATE TABLE " + progressTable + " (id int PRIMARY KEY)"}})
	var schema step
	h.online(func() { schema = h.db.schema() })
	h.execute(schema)
	h.flow = newFlow(t, s.program, name, h.db)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("history:\n%s\nweir:\n%s", strings.Join(h.trace, "\n"), h.flow.diagnostics())
			t.Logf("repeat it with WEIR_CDC_SEED=%d WEIR_CDC_HISTORIES=1", seed)
		}
	})
	return h
}

// run plays the history and returns its outcome. One history in four has an unsupported step.
func (h *cdcHistory) run() string {
	unsupportedAt := -1
	if h.r.IntN(4) == 0 {
		unsupportedAt = stepsPerHistory/2 + h.r.IntN(stepsPerHistory/2)
	}
	h.flow.start()
	reason := ""
	for i := 0; i < stepsPerHistory && reason == ""; i++ {
		switch n := h.r.IntN(100); {
		case i == unsupportedAt:
			h.play(h.db.unsupported)
		case n < 45:
			h.play(h.db.dml)
		case n < 67:
			h.play(h.db.ddl)
		case n < 73:
			h.play(h.db.session)
		case n < 87:
			h.fault()
		default: // a later snapshot would hide an earlier difference
			reason = h.settle()
		}
		h.sleep(time.Duration(pick(h.r, 0, 0, 0, 20, 100, 400)) * time.Millisecond)
	}
	if reason == "" {
		reason = h.settle()
	}
	names := func(table string) bool {
		return regexp.MustCompile(`\b` + regexp.QuoteMeta(table) + `\b`).MatchString(reason)
	}
	switch {
	case reason == "" && h.mayStop == nil:
		return "equal"
	case reason == "":
		return "equal after an unsupported step"
	case h.mayStop == nil:
		h.t.Fatalf("the flow stopped although it supports every step: %s", reason)
	case !slices.ContainsFunc(h.mayStop, names):
		h.t.Fatalf("the reason for the stop names none of the tables %q: %s", h.mayStop, reason)
	}
	h.t.Logf("stopped: %s", reason)
	return "stopped after an unsupported step"
}

// online runs f while the server is up.
func (h *cdcHistory) online(f func()) {
	h.suite.up.RLock()
	defer h.suite.up.RUnlock()
	if h.crashes != h.suite.crashes {
		h.crashes = h.suite.crashes
		h.check(h.db.reconnect())
	}
	f()
}

func (h *cdcHistory) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *cdcHistory) sleep(d time.Duration) { h.check(clock.Sleep(h.t.Context(), clock.Wall(), d)) }

func (h *cdcHistory) note(what string) {
	h.suite.count(h.suite.steps, what)
	h.trace = append(h.trace, "-- "+what)
}

// play draws a step and executes it.
func (h *cdcHistory) play(draw func() step) {
	var s step
	h.online(func() { s = draw() })
	h.note(s.kind)
	if s.mayStop != "" {
		h.mayStop = append(h.mayStop, s.mayStop)
	}
	h.execute(s)
}

func (h *cdcHistory) execute(s step) {
	h.online(func() {
		for _, sql := range s.sql {
			h.trace = append(h.trace, fmt.Sprintf("%.400s;", sql))
			if err := h.db.exec(sql); err != nil {
				h.t.Fatalf("%.400s: %v", sql, err)
			}
			if s.kind != "" && h.flow != nil && h.flow.process != nil && h.r.IntN(50) == 0 {
				h.note("kill within a step")
				h.flow.kill()
				h.flow.start()
			}
		}
	})
}

// fault kills something, or starts weir again.
func (h *cdcHistory) fault() {
	switch n := h.r.IntN(100); {
	case h.flow.process == nil:
		h.note("start")
		h.flow.start()
	case n < 35:
		h.note("kill and start")
		h.flow.kill()
		h.flow.start()
	case n < 70:
		h.note("kill and stay down")
		h.flow.kill()
	case n < 97:
		h.note("kill connections")
		h.online(func() { h.check(h.db.disconnect()) })
	default:
		h.note("kill the server")
		h.suite.up.Lock()
		defer h.suite.up.Unlock()
		h.suite.crashes++
		h.suite.server.crash(h.t)
	}
}

// settle waits until the Delta tables equal the database. If the flow stops instead, it returns the reason.
func (h *cdcHistory) settle() (stopReason string) {
	h.note("compare")
	h.flow.start()
	h.rounds++
	h.execute(step{sql: []string{fmt.Sprintf("INSERT INTO %s VALUES (%d)", progressTable, h.rounds)}})
	for waited, pause := time.Duration(0), 200*time.Millisecond; ; waited, pause = waited+pause, min(pause*5/4, 2*time.Second) {
		h.sleep(pause)
		if reason := h.flow.stopReason(); reason != "" {
			return reason
		}
		d := h.differenceOf(progressTable)
		if d == "" {
			d = h.difference()
		}
		if d == "" {
			return ""
		}
		if waited > cdcPatience {
			h.t.Fatalf("the flow has not stopped, and %s", d)
		}
	}
}

// difference describes the first table that differs, or returns "".
func (h *cdcHistory) difference() string {
	for _, table := range h.db.tables() {
		if d := h.differenceOf(table); d != "" {
			return d
		}
	}
	return ""
}

func (h *cdcHistory) differenceOf(table string) string {
	var want *contents
	var err error
	h.online(func() { want, err = h.db.read(table) })
	h.check(err)
	if want == nil { // the rows of a dropped table stay
		return ""
	}
	got, err := readDelta(h.t.Context(), h.flow.tablePath(table))
	h.check(err)
	if d := difference(want, got); d != "" {
		return "table " + table + " differs: " + d
	}
	return ""
}
