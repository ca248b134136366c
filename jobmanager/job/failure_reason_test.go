package job

import "testing"

// Lists of jobs show only the first line of a reason, so an addition must not go after its stack trace.
func TestAppendToFirstLine(t *testing.T) {
	for reason, want := range map[string]string{"panic": "panic; none", "panic\nmain.f()\n": "panic; none\nmain.f()\n"} {
		if got := appendToFirstLine(reason, "; none"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
