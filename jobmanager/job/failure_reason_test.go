package job

import "testing"

// Why no restart follows belongs to the sentence, which lists show, and not behind the stack.
func TestBehindFirstLine(t *testing.T) {
	for reason, want := range map[string]string{"panic": "panic; none", "panic\nmain.f()\n": "panic; none\nmain.f()\n"} {
		if got := appendToFirstLine(reason, "; none"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
