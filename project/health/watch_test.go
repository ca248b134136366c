package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// A feed gives a Watch a window every ten seconds, from a Monday on.
type feed struct {
	*testing.T
	Watch
	now time.Time
}

func newFeed(t *testing.T) *feed {
	return &feed{T: t, now: time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)}
}

func (f *feed) add(times int, in Window) {
	for range times {
		f.now = f.now.Add(10 * time.Second)
		f.Add(f.now, in)
	}
}

// shows checks the open signals.
func (f *feed) shows(want ...Check) {
	f.Helper()
	var got []Check
	for _, s := range f.Signals() {
		got = append(got, s.Check)
	}
	if !slices.Equal(got, want) {
		f.Fatalf("at %s the signals are %v, want %v", f.now.Format("Mon 2 Jan 15:04"), got, want)
	}
}

func percent(check Check, bad int64) Window {
	return Window{Rows: 1000, Shares: map[Check]Count{check: {10 * bad, 1000}}}
}

func TestAJumpLastsUntilItRecoversOrIsAccepted(t *testing.T) {
	for _, check := range []Check{Nulls.Of("c"), Expectation.Of("e"), LateRecords.Of(""), DeadRecords.Of("")} {
		f := newFeed(t)
		f.add(100, percent(check, 1))
		f.add(1, percent(check, 100)) // one bad checkpoint is no jump, nor is a small rise
		f.add(100, percent(check, 3))
		f.shows()
		began := f.now.Add(10 * time.Second)
		f.add(10, percent(check, 30))
		f.shows(check)
		f.add(20000, percent(check, 30))
		if s := f.Signals(); len(s) != 1 || !s[0].Since.Equal(began) || s[0].Usual > 0.04 || s[0].Now < 0.29 {
			t.Fatalf("after two days of the same fault, the signals are %+v", s)
		}
		f.add(10, percent(check, 1))
		f.shows()

		f.add(10, percent(check, 30))
		f.Accept(check)
		f.add(1000, percent(check, 30))
		f.shows()
		f.add(10, percent(check, 100))
		f.shows(check)
	}
}

func TestOnlyAnExpectationIsBrokenFromTheStart(t *testing.T) {
	f, expectation := newFeed(t), Expectation.Of("e")
	f.add(100, percent(Nulls.Of("c"), 90))
	f.add(1, Window{Rows: 10, Shares: map[Check]Count{expectation: {10, 10}}})
	f.shows()
	f.add(1, percent(expectation, 40))
	f.shows(expectation)
	f.add(1000, percent(expectation, 40))
	f.shows(expectation)
	f.Keep(Expectation, func(string) bool { return false })
	f.shows()
}

func TestFields(t *testing.T) {
	with := func(names ...string) Window {
		w := Window{Rows: 1000, Sampled: 4, Fields: map[string]int64{}}
		for _, name := range names {
			w.Fields[name] = 4
		}
		return w
	}
	f := newFeed(t)
	f.add(100, with("id", "net"))
	f.add(1, with("id", "net", "debug"))
	f.add(100, with("id", "net"))
	f.shows()
	f.add(20000, with("id", "amount"))
	f.shows(FieldAppeared.Of("amount"), FieldVanished.Of("net"))
	for range 100 { // a repair is no signal, however late it comes
		f.add(1, with("id", "net"))
		if s := f.Signals(); len(s) > 0 && (len(s) != 2 || s[0].Check != FieldAppeared.Of("amount")) {
			t.Fatalf("after the repair, the signals are %+v", s)
		}
	}
	f.shows()
	f.add(10, with("id", "amount"))
	f.shows(FieldAppeared.Of("amount"), FieldVanished.Of("net"))
	f.Accept(FieldAppeared.Of("amount"))
	f.Accept(FieldVanished.Of("net"))
	f.add(100, with("id", "amount"))
	f.shows()
	f.add(10, with("id", "net")) // the producer goes back
	f.shows(FieldAppeared.Of("net"), FieldVanished.Of("amount"))

	for i := range 2 * MaxFields {
		f.add(1, with(fmt.Sprint("key ", i)))
	}
	if n := f.Count(FieldAppeared); n != MaxFields {
		t.Errorf("%d fields are watched", n)
	}
}

func TestSilentPartition(t *testing.T) {
	only := func(partitions string) Window {
		w := Window{Partitions: map[string]int64{}}
		for _, p := range strings.Split(partitions, "") {
			w.Partitions[p], w.Rows = 100, w.Rows+100
		}
		return w
	}
	f, silent := newFeed(t), PartitionSilent.Of("2")
	f.add(20, only("012"))
	f.add(100, Window{}) // all are silent
	behind := only("01")
	behind.Behind = true
	f.add(100, behind)
	f.shows()
	f.add(10, only("01"))
	f.shows(silent)
	f.add(1, only("012"))
	f.shows()
	f.add(10, only("01")) // the first silence has not become normal
	f.shows(silent)
	f.Accept(silent)
	f.add(1000, only("01"))
	f.shows()

	f = newFeed(t) // a sticky partitioner fills one partition after the other
	for i := range 300 {
		f.add(8, only(fmt.Sprint(i%3)))
		f.shows()
	}
	f.add(40, only("01"))
	f.shows(silent)
}

// days feeds some days with the rows that a function gives each hour, in 30 checkpoints. It returns the first signal.
func (f *feed) days(n int, rows func(at time.Time) int64) (first string) {
	for end := f.now.AddDate(0, 0, n); f.now.Before(end); f.now = f.now.Add(2 * time.Minute) {
		f.Advance(f.now)
		if n := rows(f.now); n > 0 {
			f.Add(f.now, Window{Rows: n / 30})
		}
		if first == "" && f.Signals() != nil {
			first = f.now.Format("Mon 15:04")
		}
	}
	return first
}

func TestVolume(t *testing.T) {
	office := func(opens int, rows int64) func(time.Time) int64 {
		return func(at time.Time) int64 {
			if at.Weekday()%6 == 0 || at.Hour() < opens || at.Hour() >= opens+9 {
				return 0
			}
			return rows
		}
	}
	usual := office(8, 3000)
	for _, tt := range []struct {
		name string
		rows func(time.Time) int64
		want string
	}{
		{"a week as before", usual, ""},
		{"summer time", office(7, 3000), ""},
		{"holidays", office(8, 0), ""},
		{"half as many", office(8, 1500), ""},
		{"a trickle", office(8, 90), "Mon 10:00"},
		{"a flood", office(8, 30000), "Mon 10:00"},
		{"a stop on Tuesday", func(at time.Time) int64 {
			if at.Weekday() == time.Monday || at.Weekday() == time.Tuesday && at.Hour() < 11 {
				return usual(at)
			}
			return 0
		}, "Tue 13:00"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFeed(t)
			if got := f.days(21, usual) + f.days(7, tt.rows); got != tt.want {
				t.Fatalf("the first signal is at %q, want %q", got, tt.want)
			}
			if f.days(1, usual); f.Signals() != nil {
				t.Errorf("after a usual day, the signals are %+v", f.Signals())
			}
		})
	}

	f := newFeed(t)
	f.days(21, usual)
	f.days(42, office(8, 90)) // longer than the history
	f.shows(Volume.Of(""))
	f.Accept(Volume.Of(""))
	if got := f.days(14, office(8, 90)); got != "" {
		t.Errorf("the accepted volume is a signal again at %s", got)
	}

	f = newFeed(t) // a job that is stopped for most of a day, and then catches up
	f.days(21, usual)
	f.now = f.now.Add(15 * time.Hour)
	f.Interrupt(f.now)
	f.add(400, Window{Rows: 1000, Behind: true})
	if got := f.days(2, usual); got != "" {
		t.Errorf("the interruption is a signal at %s", got)
	}
}

func TestMerge(t *testing.T) {
	// topic -> silver(net, id) -> gold(revenue), and other -> clicks(id)
	lineage := map[Column][]Column{
		{"silver", ""}: {{"topic", ""}}, {"gold", ""}: {{"silver", ""}, {"topic", ""}}, {"clicks", ""}: {{"other", ""}},
		{"silver", "net"}: {{"topic", "net"}}, {"silver", "id"}: {{"topic", "id"}}, {"clicks", "id"}: {{"other", "id"}},
		{"gold", "revenue"}: {{"silver", "net"}, {"topic", "net"}},
	}
	noon := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	signal := func(dataset string, check Check, hours int, columns ...string) Signal {
		return Signal{Dataset: dataset, Check: check, Since: noon.Add(time.Duration(hours) * time.Hour), Columns: columns}
	}
	var got []string
	for _, signals := range Merge([]Signal{
		signal("gold", Nulls.Of("revenue"), 12, "revenue"),
		signal("silver", Expectation.Of("paid"), 0, "net"),
		signal("silver", Nulls.Of("net"), 0, "net"),
		signal("topic", FieldAppeared.Of("amount"), 0, "amount"),
		signal("topic", FieldVanished.Of("net"), 0, "net"),
		signal("topic", FieldAppeared.Of("coupon"), 5, "coupon"),
		signal("silver", Nulls.Of("id"), 0, "id"),
		{Dataset: "topic", Check: RescuedRecords.Of(""), Since: noon.Add(10 * time.Second), Gap: 10 * time.Second},
		{Dataset: "topic", Check: DeadRecords.Of(""), Since: noon.Add(time.Minute), Gap: 10 * time.Second},
		signal("clicks", Volume.Of(""), 0),
		signal("other", PartitionSilent.Of("1"), 0),
	}, func(c Column) []Column { return lineage[c] }) {
		got = append(got, fmt.Sprint(signals[0].Dataset, " ", signals[0].Check, " ", len(signals)))
	}
	want := []string{
		"topic field_vanished/net 6", "other partition_silent/1 2", "topic field_appeared/coupon 1", "silver nulls/id 1",
		"topic dead_records/ 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the findings are %q, want %q", got, want)
	}
}
