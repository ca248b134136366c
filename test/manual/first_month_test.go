package manual

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// The second part of the tutorial works where the first has ended. It waits for a topic's retention, for a baseline of
// findings and for the balancer, so it is too slow for the short tests.
func TestFirstMonth(t *testing.T) {
	testenv.Part(t, "faults")
	r := newReader(t, patience)
	r.repeats = func(c command) bool {
		// wc and echo only show the result of a query.
		return c.words[0] == "wc" || c.words[0] == "echo" || c.is("nodes") || c.is("history") ||
			slices.ContainsFunc(queries, c.is)
	}
	t.Cleanup(func() {
		if t.Failed() { // otherwise the page has stopped them
			stopNodes(t, filepath.Join(r.dir, ".cluster"))
		}
	})
	for _, name := range []string{"docs/tutorial.md", "docs/first-month.md"} {
		faults := r.follow(readPage(t, name))
		if len(faults) > 0 {
			t.Fatal(faults[0])
		}
	}
}
