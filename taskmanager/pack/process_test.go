package pack

import (
	"strings"
	"testing"
)

// A job whose code ends the process that was asked for its graph is refused with what happened.
func TestDescribeApartEnds(t *testing.T) {
	for script, want := range map[string]string{
		"exit 0":                            "ended its process before the graph was built",
		"echo no shop >&2; exit 3":          "the job's process ended with exit status 3: no shop",
		"echo 'weir: no graph' >&2; exit 1": "no graph",
	} {
		if _, err := DescribeApart(t.Context(), []string{"sh", "-c", script}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", script, err, want)
		}
	}
}
