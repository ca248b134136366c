package testenv

import (
	"fmt"
	"slices"
	"testing"
)

// ending records how a test would have ended.
type ending struct {
	testing.TB
	how string
}

func (e *ending) Skipf(format string, args ...any)  { e.end("skip", format, args) }
func (e *ending) Fatalf(format string, args ...any) { e.end("fail", format, args) }

func (e *ending) end(how, format string, args []any) {
	if e.how == "" {
		e.how = how + ": " + fmt.Sprintf(format, args...)
	}
}

// WEIR_NO_SKIP turns a missing tool into a failure, and no other skip.
func TestNoSkip(t *testing.T) {
	for _, tt := range []struct {
		name, noSkip string
		call         func(testing.TB)
		want         string
	}{
		{"missing", "", func(t testing.TB) { Missing(t, "no %s", "tool") }, "skip: no tool"},
		{"missing in CI", "1", func(t testing.TB) { Missing(t, "no %s", "tool") }, "fail: no tool (WEIR_NO_SKIP is set)"},
		{"not applicable in CI", "1", func(t testing.TB) { NotApplicable(t, "not root") }, "skip: not root"},
		{"program in CI", "1", func(t testing.TB) { Program(t, "no-such-program") }, "fail: no-such-program is not on the PATH: install it (WEIR_NO_SKIP is set)"},
		{"server", "", func(t testing.TB) { Server(t, "x", "WEIR_X") }, `skip: WEIR_X is not set: run deploy/real/x.sh start; eval "$(deploy/real/x.sh env)"`},
		{"running server", "1", func(t testing.TB) { Server(t, "x", "WEIR_NO_SKIP") }, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("WEIR_NO_SKIP", tt.noSkip)
			e := &ending{TB: t}
			tt.call(e)
			if e.how != tt.want {
				t.Errorf("got %q, want %q", e.how, tt.want)
			}
		})
	}
}

func TestSeeds(t *testing.T) {
	if got := seeds(5, false); !slices.Equal(got, []uint64{0, 1, 2, 3, 4}) {
		t.Errorf("all of 5 seeds are %v", got)
	}
	for n, want := range map[int]int{1: 1, 4: 1, 5: 2, 100: 25} {
		got := seeds(n, true)
		if len(slices.Compact(slices.Clone(got))) != want || got[want-1] >= uint64(n) || !slices.Equal(got, seeds(n, true)) {
			t.Errorf("a quarter of %d seeds is %v, want %d different ones, the same each time", n, got, want)
		}
	}
}
