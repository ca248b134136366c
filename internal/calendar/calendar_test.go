package calendar

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the tests are the same where the machine has no zones
)

// A year of schedules in 40 zones has the instants that croniter names, forward and back.
func TestYearIsThatOfCroniter(t *testing.T) {
	text, err := os.ReadFile("testdata/year.tsv")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	rules := strings.Split(lines[0], "\t")[1:]
	if len(lines) != 41 || len(rules) < 15 {
		t.Fatalf("testdata/year.tsv has %d zones and %d rules", len(lines)-1, len(rules))
	}
	var forward, back []time.Time
	var listed []byte
	for _, line := range lines[1:] {
		sums := strings.Split(line, "\t")
		zone, err := time.LoadLocation(sums[0])
		if err != nil {
			t.Fatal(err)
		}
		for i, rule := range rules {
			r := mustParse(t, rule, zone)
			forward, back, listed = forward[:0], back[:0], listed[:0]
			start, end := time.Date(2022, 1, 1, 0, 0, 0, 0, zone), time.Date(2023, 1, 1, 0, 0, 0, 0, zone)
			for at := r.Next(start.Add(-1)); at.Before(end); at = r.Next(at) {
				forward = append(forward, at)
				listed = append(strconv.AppendInt(listed, at.Unix(), 10), '\n')
			}
			if got := fmt.Sprintf("%08x", crc32.ChecksumIEEE(listed)); got != sums[i+1] {
				t.Errorf("%s in %s: %d instants, checksum %s, want %s", rule, zone, len(forward), got, sums[i+1])
			}
			if len(forward) > 10000 {
				continue // TestFromAnyInstant has such a rule too
			}
			for at := r.Prev(end); !at.Before(start); at = r.Prev(at) {
				back = append(back, at)
			}
			slices.Reverse(back)
			if !slices.EqualFunc(forward, back, time.Time.Equal) {
				t.Errorf("%s in %s: %d instants forward, %d back", rule, zone, len(forward), len(back))
			}
		}
	}
}

// From any instant, Next and Prev name the neighbours that a walk through the year finds.
func TestFromAnyInstant(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for _, name := range []string{"Europe/Berlin", "Australia/Lord_Howe", "America/Havana", "Africa/Casablanca"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, rule := range []string{"30 2 * * *", "*/20 * * * *", "0 0,1 * * *", "every 30m", "every 7h", "every 90m", "every 48h"} {
			r := mustParse(t, rule, zone)
			start := time.Date(2022, 1, 1, 0, 0, 0, 0, zone)
			due := []time.Time{r.Next(start)}
			for due[len(due)-1].Year() == 2022 {
				due = append(due, r.Next(due[len(due)-1]))
			}
			for range 2000 {
				at := due[0].Add(time.Duration(rnd.Int64N(int64(360 * 24 * time.Hour))))
				if rnd.IntN(4) == 0 {
					at = due[rnd.IntN(len(due)-2)+1]
				}
				i, hit := slices.BinarySearchFunc(due, at, time.Time.Compare)
				next := i
				if hit {
					next++
				}
				if i == 0 || next == len(due) {
					continue
				}
				if got := r.Next(at); !got.Equal(due[next]) {
					t.Fatalf("%s in %s: after %v comes %v, want %v", rule, name, at, got, due[next])
				}
				if got := r.Prev(at); !got.Equal(due[i-1]) {
					t.Fatalf("%s in %s: before %v came %v, want %v", rule, name, at, got, due[i-1])
				}
			}
		}
	}
}

// What comes next, where a table is clearer than a checksum.
func TestNext(t *testing.T) {
	for _, tt := range []struct{ name, rule, zone, after, want string }{
		{"a time that the clock leaves out comes right after the gap", "30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00+01:00", "2026-03-29T03:00:00+02:00 2026-03-30T02:30:00+02:00"},
		{"a time that comes twice counts once", "30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00+02:00", "2026-10-25T02:30:00+02:00 2026-10-26T02:30:00+01:00"},
		{"several in one gap are one", "*/15 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00+01:00", "2026-03-29T03:00:00+02:00 2026-03-30T02:00:00+02:00"},
		{"midnight may be in the gap", "@daily", "America/Havana", "2026-03-07T12:00:00-05:00", "2026-03-08T01:00:00-04:00 2026-03-09T00:00:00-04:00"},
		{"quarters go on when the clock is put forward", "*/15 * * * *", "Europe/Berlin", "2026-03-29T01:30:00+01:00", "2026-03-29T01:45:00+01:00 2026-03-29T03:00:00+02:00"},
		{"quarters go on when it is put back", "*/15 * * * *", "Europe/Berlin", "2026-10-25T02:30:00+02:00", "2026-10-25T02:45:00+02:00 2026-10-25T02:00:00+01:00"},
		{"an interval counts from midnight", "every 6h", "Asia/Kolkata", "2026-01-01T05:00:00+05:30", "2026-01-01T06:00:00+05:30 2026-01-01T12:00:00+05:30"},
		{"one that divides no day counts from 1970", "every 48h", "Europe/Berlin", "1970-01-01T00:00:00+01:00", "1970-01-03T00:00:00+01:00 1970-01-05T00:00:00+01:00"},
		{"a leap day that is a Friday", "0 0 29 2 *", "", "2096-03-01T00:00:00Z", "2104-02-29T00:00:00Z 2108-02-29T00:00:00Z"},
		{"fractions of a second", "* * * * *", "", "2026-01-01T00:00:59.9Z", "2026-01-01T00:01:00Z 2026-01-01T00:02:00Z"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			zone, err := time.LoadLocation(tt.zone)
			if err != nil {
				t.Fatal(err)
			}
			at, err := time.Parse(time.RFC3339, tt.after)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for range 2 {
				at = mustParse(t, tt.rule, zone).Next(at)
				got = append(got, at.Format(time.RFC3339))
			}
			if got := strings.Join(got, " "); got != tt.want {
				t.Errorf("got %s\nwant %s", got, tt.want)
			}
		})
	}
	if at := (Rule{}).Next(time.Now()); !at.IsZero() {
		t.Errorf("the zero rule is due at %v", at)
	}
}

// A rule that cannot be read is refused with the field and what it may be.
func TestErrors(t *testing.T) {
	for rule, want := range map[string]string{
		"0 2 * *":         "want five fields",
		"0 0 2 * * *":     "want five fields",
		"":                "want five fields",
		"0 25 * * *":      `hour "25": want 0 to 23`,
		"60 * * * *":      `minute "60": want 0 to 59`,
		"*/0 * * * *":     `minute "*/0"`,
		"0 0 0 * *":       `day "0": want 1 to 31`,
		"0 0 * jam *":     `month "jam": want 1 to 12, such as 1, JAN`,
		"0 0 * * 8":       `weekday "8": want 0 to 6`,
		"0 0 * * 5#6":     `weekday "5#6"`,
		"0 0 * * mon-l":   `weekday "mon-l"`,
		"0 0 1, * *":      `day "1,"`,
		"0 0 30 2 *":      "never comes",
		"@reboot":         "want @hourly, @daily",
		"every":           "want five fields",
		"every day":       "want an interval of whole seconds, such as every 15m",
		"every -5m":       "want an interval",
		"every 1500ms":    "want an interval",
		"0 0 * * MON-5#2": `weekday "MON-5#2"`,
	} {
		if _, err := Parse(rule, nil); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), fmt.Sprintf("%q", rule)) {
			t.Errorf("%q: %v, want %s", rule, err, want)
		}
	}
}

// Whatever is typed is refused or has a next and a previous time that agree.
func FuzzParse(f *testing.F) {
	for _, rule := range []string{"30 2 * * *", "0 0 29 2 5L", "*/7 1-23/2 L * FRI-MON", "@weekly", "every 7h"} {
		f.Add(rule, int64(1_700_000_000))
	}
	zone, err := time.LoadLocation("Australia/Lord_Howe")
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, rule string, unix int64) {
		r, err := Parse(rule, zone)
		if err != nil {
			return
		}
		at := time.Unix(unix%(1<<33), 0)
		next := r.Next(at)
		if !next.After(at) || r.Prev(next).After(at) || !r.Next(r.Prev(next)).Equal(next) {
			t.Errorf("%q: after %v comes %v, before which came %v", rule, at, next, r.Prev(next))
		}
	})
}

func BenchmarkNext(b *testing.B) {
	r, err := Parse("0 2 1 * *", time.UTC)
	if err != nil {
		b.Fatal(err)
	}
	at := time.Unix(1_700_000_000, 0)
	for b.Loop() {
		r.Next(at)
	}
}

func mustParse(t *testing.T, rule string, zone *time.Location) Rule {
	t.Helper()
	r, err := Parse(rule, zone)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
