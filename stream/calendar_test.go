package stream

import (
	"testing"
	"time"
	_ "time/tzdata" // the test is the same where the machine has no zones
)

// sameUnit tells whether two local times lie in one day, week or month.
func sameUnit(u calendarUnit, a, b time.Time) bool {
	ay, am, ad := a.Date()
	by, bm, bd := b.Date()
	switch u {
	case unitDay:
		return ay == by && am == bm && ad == bd
	case unitWeek:
		ay, am := time.Date(ay, am, ad, 12, 0, 0, 0, time.UTC).ISOWeek()
		by, bm := time.Date(by, bm, bd, 12, 0, 0, 0, time.UTC).ISOWeek()
		return ay == by && am == bm
	}
	return ay == by && am == bm
}

// With an offset a window goes from when clocks first show it, or have passed it, to the next such moment.
func TestCalendarOffset(t *testing.T) {
	for name, year := range map[string]int{"Europe/Berlin": 2026, "America/Sao_Paulo": 2018, "America/Havana": 2026, "Australia/Lord_Howe": 2026} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, offset := range []time.Duration{6 * time.Hour, 150 * time.Minute, -30 * time.Minute, -2 * time.Hour} {
			for _, w := range []Window{Days(zone).Offset(offset), Months(zone).Offset(offset)} {
				var latest time.Time // that clocks have shown, less the offset
				var start, end int64
				for at := time.Date(year, 1, 1, 0, 0, 0, 0, zone); at.Before(time.Date(year+1, 1, 3, 0, 0, 0, 0, zone)); at = at.Add(30 * time.Minute) {
					_, east := at.Zone()
					shown := at.UTC().Add(time.Duration(east)*time.Second - offset)
					s, e := w.cut(at.UnixMicro())
					begins := shown.After(latest) && !sameUnit(w.unit, latest, shown)
					if !latest.IsZero() && (begins && (s != at.UnixMicro() || s != end) || !begins && (s != start || e != end)) {
						t.Fatalf("%s: %v has the window %v to %v", w.kept(), at, time.UnixMicro(s).In(zone), time.UnixMicro(e).In(zone))
					}
					if start, end = s, e; shown.After(latest) {
						latest = shown
					}
				}
			}
		}
	}
}

// Each quarter of an hour lies in the window whose other quarters have the same date, week
// or month in that zone, however clocks are put there; windows touch.
func TestCalendarWindows(t *testing.T) {
	for name, year := range map[string]int{
		"Europe/Berlin": 2026, "America/Sao_Paulo": 2018, "America/Havana": 2026, "Australia/Lord_Howe": 2026, "Asia/Beirut": 2022, "Pacific/Apia": 2011, "UTC": 1969,
	} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range []Window{Days(zone), Weeks(zone), Months(zone)} {
			first := time.Date(year, 1, 1, 0, 0, 0, 0, zone)
			start, end := w.cut(first.UnixMicro())
			before := first
			for at := first; at.Year() <= year; at = at.Add(15 * time.Minute) {
				s, e := w.cut(at.UnixMicro())
				if s > at.UnixMicro() || e <= at.UnixMicro() {
					t.Fatalf("%s: %v lies outside of its window, %v to %v", w, at, time.UnixMicro(s).In(zone), time.UnixMicro(e).In(zone))
				}
				if same := sameUnit(w.unit, before, at); same != (s == start) || same != (e == end) || !same && s != end {
					t.Fatalf("%s: %v has the window %v to %v, the time before it %v to %v", w, at, time.UnixMicro(s).In(zone), time.UnixMicro(e).In(zone), time.UnixMicro(start).In(zone), time.UnixMicro(end).In(zone))
				}
				start, end, before = s, e, at
			}
		}
	}
	berlin, _ := time.LoadLocation("Europe/Berlin")
	for day, hours := range map[string]float64{"2026-03-29": 23, "2026-10-25": 25, "2026-07-01": 24} {
		noon, _ := time.ParseInLocation("2006-01-02 15", day+" 12", berlin)
		if s, e := Days(berlin).cut(noon.UnixMicro()); time.Duration(e-s)*time.Microsecond != time.Duration(hours)*time.Hour {
			t.Errorf("%s has %v, want %v hours", day, time.Duration(e-s)*time.Microsecond, hours)
		}
	}
	if err := Days(nil).check(); err == nil {
		t.Error("days without a zone were taken")
	}
}
