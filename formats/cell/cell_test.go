package cell

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A number is what it says, by the spelling of its column, or refused.
func TestNumber(t *testing.T) {
	const (
		either = "either"   // has either decimals or thousands
		comma  = "comma"    // where a point is the rule
		point  = "point"    // where a comma is
		not    = "a number" // is not a number
	)
	for _, tt := range []struct{ text, plain, point, comma, unclear string }{
		{"1234", "1234", "1234", "1234", "1234"},
		{"+7", "7", "7", "7", "7"},
		{" -12.5 ", "-12.5", "-12.5", point, "-12.5"},
		{"\u221212.5", "-12.5", "-12.5", point, "-12.5"},
		{"12,5", comma, comma, "12.5", "12.5"},
		{".5", "0.5", "0.5", point, "0.5"},
		{"5.", "5", "5", point, "5"},
		{"1.5e-3", "1.5e-3", "1.5e-3", point, "1.5e-3"},
		{"1.234", "1.234", "1.234", "1234", either},
		{"1,234", either, "1234", "1.234", either},
		{"0.123", "0.123", "0.123", point, "0.123"},
		{"1234.567", "1234.567", "1234.567", point, "1234.567"},
		{"1,234.5", "1234.5", "1234.5", point, "1234.5"},
		{"1.234,5", comma, comma, "1234.5", "1234.5"},
		{"1.234.567", comma, comma, "1234567", "1234567"},
		{"1 234\u00a0567", "1234567", "1234567", "1234567", "1234567"},
		{"1\u202f234,5", comma, comma, "1234.5", "1234.5"},
		{"1'234.50", "1234.50", "1234.50", point, "1234.50"},
		{"1,23,456", not, not, not, not},
		{"12 34", not, not, not, not},
		{"1,2,3", not, not, not, not},
		{"1.234e5", "1.234e5", "1.234e5", point, "1.234e5"},
		{"", not, not, not, not},
		{"-", not, not, not, not},
		{".", not, not, not, not},
		{"1e", not, not, not, not},
		{"about 12", not, not, not, not},
		{"12%", not, not, not, not},
		{"12-", not, not, not, not},
		{"(12)", not, not, not, not},
		{"#DIV/0!", not, not, not, not},
	} {
		for n, want := range []string{tt.plain, tt.point, tt.comma, tt.unclear} {
			got, err := Numbers(n).Number(nil, []byte(tt.text))
			if err != nil {
				if !strings.Contains(err.Error(), want) || want == "" {
					t.Errorf("%q by %d: %v, want %s", tt.text, n, err, want)
				}
			} else if string(got) != want {
				t.Errorf("%q by %d: %s, want %s", tt.text, n, got, want)
			}
		}
	}
}

// Whole and exact numbers keep every digit, and refuse what lost some.
func TestExact(t *testing.T) {
	for _, tt := range []struct{ text, exact, whole string }{
		{"12", "12", "12"},
		{"12.0", "12.0", "12"},
		{"12.5", "12.5", ""},
		{"1.25e1", "12.5", ""},
		{"1.2E+1", "12", "12"},
		{"-1.5e3", "-1500", "-1500"},
		{"1.5e-3", "0.0015", ""},
		{"0e9", "0000000000", "0000000000"},
		{"1E+3", "1000", "1000"},
		{"1.23457E+12", "", ""},
		{"1.2E+05", "", ""},
		{"1e999999999999", "", ""},
	} {
		exact, err := Plain.Exact(nil, []byte(tt.text))
		if string(exact) != tt.exact || err == nil != (tt.exact != "") {
			t.Errorf("exact %s: %q, %v", tt.text, exact, err)
		}
		whole, err := Plain.Whole(nil, []byte(tt.text))
		if string(whole) != tt.whole || err == nil != (tt.whole != "") {
			t.Errorf("whole %s: %q, %v", tt.text, whole, err)
		}
	}
}

// group writes a number with marks between its thousands.
func group(s, thousands, decimal string) string {
	whole, fraction, ok := strings.Cut(s, ".")
	sign := ""
	if whole[0] == '-' {
		sign, whole = "-", whole[1:]
	}
	for i := len(whole) - 3; i > 0; i -= 3 {
		whole = whole[:i] + thousands + whole[i:]
	}
	if ok {
		whole += decimal + fraction
	}
	return sign + whole
}

// A column of random numbers in any spelling is read as it was, or refused: never as
// other numbers.
func TestNumbersOfColumn(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	read, refused := 0, 0
	for range 3000 {
		style := [][2]string{{"", "."}, {",", "."}, {".", ","}, {"", ","}, {" ", ","}, {"'", "."}}[rnd.IntN(6)]
		digits, size := rnd.IntN(4), []float64{10, 1e4, 1e7}[rnd.IntN(3)]
		var want, text []string
		var e Evidence
		for range 1 + rnd.IntN(6) {
			s := strconv.FormatFloat(rnd.Float64()*size-size/3, 'f', digits, 64)
			want, text = append(want, s), append(text, group(s, style[0], style[1]))
			e.Number([]byte(text[len(text)-1]))
		}
		// Such a file has semicolons where commas are decimal.
		n := Styles([]Evidence{e}, style[1] == ",")[0].Numbers
		for i := range want {
			got, err := n.Number(nil, []byte(text[i]))
			if err != nil {
				refused++
			} else if read++; string(got) != want[i] {
				t.Fatalf("%q by %d became %s", text, n, got)
			}
		}
	}
	if refused > read/10 {
		t.Errorf("%d were read, %d refused", read, refused)
	}
}

// A time is what it says, by the order of its column, or refused.
func TestTime(t *testing.T) {
	const z = "2006-01-02T15:04:05.999999999Z"
	for _, tt := range []struct {
		text, unordered, day, month string // "" is refused, = is as before
	}{
		{"2026-01-31T12:00:00Z", "2026-01-31T12:00:00Z", "=", "="},
		{"2026-01-31 12:00:00", "2026-01-31T12:00:00Z", "=", "="},
		{"2026-01-31T12:00:00", "2026-01-31T12:00:00Z", "=", "="},
		{"2026-01-31T12:00:00.123+0000", "2026-01-31T12:00:00.123Z", "=", "="},
		{"2026-01-31T12:00:00,5+01:30", "2026-01-31T10:30:00.5Z", "=", "="},
		{"2026-01-31 12:00:00.123456789123-08", "2026-01-31T20:00:00.123456789Z", "=", "="},
		{"2026-01-31 12:00:00 +0000 UTC", "2026-01-31T12:00:00Z", "=", "="},
		{"2026-01-31 9:05", "2026-01-31T09:05:00Z", "=", "="},
		{" 2026/1/31 ", "2026-01-31T00:00:00Z", "=", "="},
		{"31.01.2026 12:00", "2026-01-31T12:00:00Z", "=", "="},
		{"3.4.2026", "2026-04-03T00:00:00Z", "=", "="},
		{"31/01/2026", "2026-01-31T00:00:00Z", "=", ""},
		{"1/31/2026 1:05:00 PM", "2026-01-31T13:05:00Z", "", "2026-01-31T13:05:00Z"},
		{"03/04/2026 12:30 AM", "", "2026-04-03T00:30:00Z", "2026-03-04T00:30:00Z"},
		{"03-04-2026", "", "2026-04-03T00:00:00Z", "2026-03-04T00:00:00Z"},
		{"05/05/2026", "2026-05-05T00:00:00Z", "=", "="},
		{"31 Jan 2026", "2026-01-31T00:00:00Z", "=", "="},
		{"31-Jan-2026 08:00", "2026-01-31T08:00:00Z", "=", "="},
		{"January 31, 2026, 8:00 pm", "2026-01-31T20:00:00Z", "=", "="},
		{"Sat, 31 Jan 2026 12:00:00 GMT", "2026-01-31T12:00:00Z", "=", "="},
		{"Sat Jan 31 12:00:00 2026", "", "=", "="},
		{"31.01.26", "", "=", "="},
		{"31/01/26", "", "=", "="},
		{"1769860800", "", "=", "="},
		{"46053.5", "", "=", "="},
		{"20260131", "", "=", "="},
		{"2026-02-30", "", "=", "="},
		{"2026-01-31T24:00:00Z", "", "=", "="},
		{"2026-01-31T12:00:00 CET", "", "=", "="},
		{"2026-01-31T12:00:00Zx", "", "=", "="},
		{"2026-01", "", "=", "="},
		{"12:30", "", "=", "="},
		{"13:30 PM", "", "=", "="},
		{"", "", "=", "="},
		{"n/a", "", "=", "="},
	} {
		for d, want := range []string{tt.unordered, tt.day, tt.month} {
			if want == "=" {
				want = tt.unordered
			}
			got, err := Dates(d).Time([]byte(tt.text))
			if err != nil && want != "" || err == nil && got.Format(z) != want {
				t.Errorf("%q by %d: %s, %v, want %q", tt.text, d, got.Format(z), err, want)
			}
		}
	}
}

// ParseTime agrees with the standard library on every second and fraction.
func TestParseTime(t *testing.T) {
	r := rand.New(rand.NewPCG(13, 14))
	for range 10_000 {
		want := time.Unix(r.Int64N(253402300800+62167219200)-62167219200, r.Int64N(1e9)/[]int64{1, 1e3, 1e6, 1e9}[r.IntN(4)]).UTC()
		s := want.In(time.FixedZone("", 60*(r.IntN(1440)-720))).Format(time.RFC3339Nano)
		if got, ok := ParseTime([]byte(s)); len(s) < 36 && s[0] != '-' && len(s[:strings.IndexByte(s, '-')]) == 4 && (!ok || got != want) {
			t.Fatalf("ParseTime(%s) = %v, %v, want %v", s, got, ok, want)
		}
	}
}

// What a text says is told beside the time.
func TestMoment(t *testing.T) {
	for text, want := range map[string]string{
		"2026-01-31": "false false", "2026-01-31 12:00:00": "true false", "2026-01-31T12:00:00Z": "true true",
		"2026-01-31 12:00:00.5+01:00": "true true", "31.01.2026 12:00": "true false", "31.01.2026 12:00 UTC": "true true",
	} {
		if m, err := Unordered.Time([]byte(text)); err != nil || fmt.Sprint(m.Clock, m.Zone) != want {
			t.Errorf("%s: %+v, %v", text, m, err)
		}
	}
}

// Columns are read by their own cells, and by others only where these prove more.
func TestStyles(t *testing.T) {
	for _, tt := range []struct {
		name    string
		local   bool
		columns [][]string
		want    []Style
	}{
		{"programs", false, [][]string{{"1.234", "12"}}, []Style{{Plain, Unordered}}},
		{"nothing tells in a file with semicolons", true, [][]string{{"1.234"}, {"0.5"}}, []Style{{Unclear, Unordered}, {Point, Unordered}}},
		{"another column has decimal commas", false, [][]string{{"1.234"}, {"1,5"}}, []Style{{Unclear, Unordered}, {Comma, Unordered}}},
		{"another column has both signs", true, [][]string{{"1.234"}, {"1.234,5"}}, []Style{{Comma, Unordered}, {Comma, Unordered}}},
		{"thousands beside decimals", false, [][]string{{"1,234", "9.5"}}, []Style{{Point, Unordered}}},
		{"both in one column", false, [][]string{{"1,5", "1.5"}}, []Style{{Unclear, Unordered}}},
		{"dates", false, [][]string{{"03/04/2026", "13/04/2026"}, {"03/04/2026"}, {"1/31/2026"}, {"31/1/2026", "1/31/2026"}},
			[]Style{{Plain, DayFirst}, {Plain, Unordered}, {Plain, MonthFirst}, {Plain, Unordered}}},
	} {
		var e []Evidence
		for _, cells := range tt.columns {
			var one Evidence
			for _, c := range cells {
				one.Number([]byte(c))
				one.Date([]byte(c))
			}
			e = append(e, one)
		}
		if got := Styles(e, tt.local); fmt.Sprint(got) != fmt.Sprint(tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestBool(t *testing.T) {
	for text, want := range map[string]string{"TRUE": "true true", " no ": "false true", "Falsch": "false true", "FAŁSZ": "false true", "maybe": "false false", "": "false false"} {
		if v, ok := Bool([]byte(text)); fmt.Sprint(v, ok) != want {
			t.Errorf("%q: %v %v", text, v, ok)
		}
	}
}

// One name has many spellings.
func TestFold(t *testing.T) {
	for _, same := range [][]string{
		{"order_date", "Order Date", "orderDate", "ORDER-DATE", " order.date "},
		{"größe(cm)", "Gro\u0308ße（cm）"},
	} {
		for _, s := range same {
			if Fold(s) != Fold(same[0]) {
				t.Errorf("%q is %q, %q is %q", s, Fold(s), same[0], Fold(same[0]))
			}
		}
	}
	if Fold("a1") == Fold("a2") {
		t.Error("digits tell names apart")
	}
}

// The quick reader of times agrees with the thorough one and with Go's.
func FuzzTime(f *testing.F) {
	for _, s := range []string{"2026-01-31T12:00:00Z", "2026-01-31 12:00:00.5+01:00", "3.4.2026 5:06 PM", "Jan 31, 2026"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got, err := Unordered.Time([]byte(s))
		if std, e := time.Parse(time.RFC3339Nano, s); e == nil && (err != nil || !got.Equal(std)) {
			t.Fatalf("%q: %v, %v, Go reads %v", s, got, err, std)
		}
		if err != nil || got.Year() < 0 || got.Year() > 9999 { // by its zone beyond what can be written
			return
		}
		if again, err := Unordered.Time([]byte(got.Format(time.RFC3339Nano))); err != nil || !again.Equal(got.Time) {
			t.Fatalf("%q became %v, then %v, %v", s, got, again, err)
		}
	})
}

// What a number is read as is a number, to which every style agrees.
func FuzzNumber(f *testing.F) {
	for _, s := range []string{"1,234.5", "1.234.567,8", "-1e5", "1'000"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for n := Plain; n <= Unclear; n++ {
			got, err := n.Number(nil, []byte(s))
			if err != nil {
				continue
			}
			if _, err := strconv.ParseFloat(string(got), 64); err != nil && !strings.Contains(err.Error(), "range") {
				t.Fatalf("%q by %d: %q: %v", s, n, got, err)
			}
			if again, err := Plain.Number(nil, got); err != nil || string(again) != string(got) {
				t.Fatalf("%q by %d: %q, then %q, %v", s, n, got, again, err)
			}
			if _, err := n.Whole(nil, []byte(s)); err == nil {
				if _, err := n.Exact(nil, []byte(s)); err != nil {
					t.Fatalf("%q is whole and not exact: %v", s, err)
				}
			}
		}
	})
}
