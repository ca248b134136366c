package progress

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
)

var ts = Column{Name: "ts", Delay: 5, Table: "t"}

func record(job string, watermark int64) *Record {
	times := Times{Lags: map[string]int64{"ts": 0}, Delay: 5}
	return &Record{Job: job, Watermark: &watermark, Times: times, Ended: watermark == EndOfTime}
}

func commit(r *Record) Commit { return Commit{Writer: WriterName(r.Job, "out"), Record: r, Rows: true} }

func report(job string, version, watermark int64, idle bool) Report {
	return Report{Record: *record(job, watermark), Sink: "out", Version: version, Idle: idle}
}

func TestWatermark(t *testing.T) {
	a, b := commit(record("a", 100)), commit(record("b", 200))
	outside, later := Commit{Rows: true}, forgetAfter.Milliseconds()+1
	changed := func(change func(*Record)) []Commit {
		r := record("a", 100)
		change(r)
		return []Commit{commit(r)}
	}
	const byRows = "by rows"
	held := fmt.Sprint(None)
	for _, tt := range []struct {
		name    string
		commits []Commit // from version 1 on
		reports []Report
		want    string
	}{
		{"only outside writers", []Commit{outside}, nil, byRows},
		{"a stopped writer, and a compaction much later", []Commit{a, {Millis: later}}, nil, "100"},
		{"no watermark yet", changed(func(r *Record) { r.Watermark = nil }), nil, held},
		{"the end of time before the last rows", changed(func(r *Record) { *r.Watermark = EndOfTime }), nil, held},
		{"a column that lags", changed(func(r *Record) { r.Lags["ts"] = 30 }), nil, "70"},
		{"the reader's delay is longer", changed(func(r *Record) { r.Delay = 2 }), nil, "97"},
		{"the reader's delay is shorter", changed(func(r *Record) { r.Delay = 9 }), nil, "100"},
		{"a commit of an older release", changed(func(r *Record) { r.Times = Times{} }), nil, byRows},
		{"a writer that reads the table", changed(func(r *Record) { r.Reflects = Versions{"t": {}} }), nil, byRows},
		{"the lowest of several", []Commit{a, b, outside}, nil, "100"},
		{"a finished writer", []Commit{a, b, commit(record("a", EndOfTime))}, nil, "200"},
		{"a replaced writer", []Commit{a, {Rows: true, Millis: later}}, nil, byRows},
		{"a quiet one that runs", []Commit{a, {Rows: true, Millis: later}}, []Report{report("a", 1, 100, false)}, "100"},
		{"progress without rows", []Commit{a}, []Report{report("a", 1, 150, false)}, "150"},
		{"a report that overtakes its rows", []Commit{a}, []Report{report("a", 2, 150, true)}, "100"},
		{"and of a new writer", []Commit{a}, []Report{report("b", 2, 150, false)}, held},
		{"a stale report", []Commit{outside, a}, []Report{report("a", 1, 50, true)}, "100"},
		{"one idle writer", []Commit{a, b}, []Report{report("a", 1, 100, true)}, "200"},
		{"all idle", []Commit{a, b}, []Report{report("a", 1, 100, true), report("b", 2, 200, true)}, "idle at 200"},
		{"idle beside an outside writer", []Commit{a, outside}, []Report{report("a", 1, 100, true)}, byRows},
		{"and forgotten", []Commit{a, {Rows: true, Millis: later}}, []Report{report("a", 1, 100, true)}, byRows},
	} {
		var w, restored Writers
		for i, c := range tt.commits {
			c.Version = int64(i + 1)
			w = w.After(ts, c)
		}
		text, _ := json.Marshal(w)
		if err := json.Unmarshal(text, &restored); err != nil {
			t.Fatal(err)
		}
		watermark, idle, follows := restored.Watermark(ts, int64(len(tt.commits)), tt.reports)
		got := fmt.Sprint(watermark)
		if idle {
			got = "idle at " + got
		} else if !follows {
			got = byRows
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// However far a reader is behind, and whichever reports it has, its watermark is before every row that it lacks.
func TestNoRowIsLate(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 1))
		var log []Commit
		var oldestRows []int64
		var marks [3]int64
		var reports [3][]Report
		for step := range 60 {
			i := random.IntN(3)
			if step < 3 {
				i = step
			}
			job, before := fmt.Sprint(i), marks[i]
			marks[i] += random.Int64N(50)
			if step < 3 || random.IntN(2) == 0 {
				c := commit(record(job, marks[i]))
				c.Version = int64(len(log))
				log, oldestRows = append(log, c), append(oldestRows, before+1)
			}
			reports[i] = append(reports[i], report(job, int64(len(log)-1), marks[i], false))
		}
		w, highest := Writers{}, None
		for i, c := range log {
			if oldestRows[i] <= highest {
				t.Fatalf("seed %d: version %d has a row at %d, behind the watermark %d", seed, i, oldestRows[i], highest)
			}
			w = w.After(ts, c)
			var heard []Report
			for _, all := range reports {
				heard = append(heard, all[random.IntN(len(all))])
			}
			watermark, _, _ := w.Watermark(ts, c.Version, heard)
			highest = max(highest, watermark)
		}
		if highest == None {
			t.Errorf("seed %d: the watermark never advanced", seed)
		}
	}
}
