package cell

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// Each case has its result under Truncate, Refuse and Cast. "!" is an error.
func TestParser(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Oslo")
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range [][5]string{
		{"byte", "128", "!", "!", "!"},
		{"long", " N/A", "null", "null", "null"},
		{"long", "1.23457E+12", "!", "!", "!"},
		{"double", "1.5d", "!", "!", "1.5"},
		{"decimal(4,1)", "-2.25", "!", "!", "-2.3"},
		{"decimal(4,1)", "1000", "!", "!", "!"},
		{"date", "46035", "!", "!", "!"},
		{"date", "2026-02", "!", "!", "2026-02-01"},
		{"date", "1969-12-30T23:00:00-05:00", "1969-12-31", "!", "1969-12-30"},
		{"timestamp_ntz", "2026-01-01 10:00+02", "2026-01-01 08:00:00", "!", "2026-01-01 10:00:00"},
		{"timestamp", "2026-10-25 02:30:00", "2026-10-25 00:30:00", "2026-10-25 00:30:00", "2026-10-25 00:30:00"},
		{"timestamp", "2026-01-01 10:00:00 Asia/Tokyo", "!", "!", "2026-01-01 01:00:00"},
		{"timestamp", "2026-01-01 10", "!", "!", "2026-01-01 09:00:00"},
	} {
		kind, _ := column.ParsePrimitive(tt[0])
		for loss, want := range tt[2:] {
			v, p, got := column.NewVector(kind), Parser{Zone: zone, Loss: Loss(loss)}, "!"
			if err := p.Append(v, []byte(tt[1]), Style{}); err == nil && v.Null(0) {
				got = "null"
			} else if err == nil {
				got = column.ScalarAt(v, 0).Text()
			}
			if got != want {
				t.Errorf("%q as %s under rule %d: got %s, want %s", tt[1], kind, loss, got, want)
			}
		}
	}
}

// The quick way to a double gives the nearest one.
func TestFloatIsNearest(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text := strconv.FormatFloat(r.NormFloat64()*math.Pow10(r.IntN(17)), 'f', r.IntN(17), 64)
		want, _ := strconv.ParseFloat(text, 64)
		if got, err := Plain.Float([]byte(text), 64, nil); err != nil || math.Float64bits(got) != math.Float64bits(want) {
			t.Fatalf("%s: got %v, %v", text, got, err)
		}
	}
}
