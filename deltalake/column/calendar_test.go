package column

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func TestCalendarAgainstTime(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for i := range int64(5000) {
		days := []int64{i - 2500 + 11_016, rng.Int64N(4_000_000) - 1_000_000, rng.Int64N(math.MaxUint32) + math.MinInt32}[i%3]
		at := time.Unix(days*86_400, 0).UTC()
		year, month, day := CivilDate(days)
		if int(year) != at.Year() || time.Month(month) != at.Month() || int(day) != at.Day() || DateOf(year, month, day) != days {
			t.Fatalf("%s is %d-%d-%d, which is day %d", at, year, month, day, DateOf(year, month, day))
		}
		months := rng.IntN(100) - 50
		first := at.AddDate(0, months, 1-at.Day())
		want := first.AddDate(0, 0, min(at.Day(), first.AddDate(0, 1, -1).Day())-1)
		if got := AddMonths(days, int64(months)); got*86_400 != want.Unix() {
			t.Fatalf("%s plus %d months is %s, want %s", at, months, FormatDate(got), want)
		}
	}
}

// What the fast reader of timestamps accepts, package time reads as the same instant.
func TestISOTimestampAgainstTime(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	accepted := 0
	for range 5000 {
		layout := []string{time.DateOnly, "2006-01-02T15:04:05.999999999", time.RFC3339Nano}[rng.IntN(3)]
		zone := time.FixedZone("", (rng.IntN(9)-4)*5400)
		text := []byte(time.Unix(rng.Int64N(1e10)-3e9, rng.Int64N(1e9)).In(zone).Format(layout))
		text[rng.IntN(len(text))] = "0123456789-:.Z+x"[rng.IntN(16)]
		got, ok := isoTimestamp(string(text))
		if !ok {
			continue
		}
		accepted++
		want, err := time.Parse(layout, string(text))
		for _, other := range []string{time.RFC3339, "2006-01-02T15:04:05"} {
			if err != nil {
				want, err = time.Parse(other, string(text))
			}
		}
		if err != nil || got != want.UnixMicro() {
			t.Fatalf("%s is read as %d, want %d (%v)", text, got, want.UnixMicro(), err)
		}
	}
	if accepted < 1000 {
		t.Errorf("only %d texts were read", accepted)
	}
}
