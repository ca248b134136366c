package cli

import (
	"strings"
	"testing"
	"time"
)

// A long build says once that only the first one is slow, and then how far it is. A rebuild
// of a few packages says nothing.
func TestSlowBuild(t *testing.T) {
	const long = "building shop: only the first build is slow; later builds compile only what changed\n" +
		"building shop: compiled 11 of at most 90 packages\nbuilding shop: compiled 16 of at most 90 packages\n"
	for packages, want := range map[int]string{3: "", 20: long} {
		var out strings.Builder
		now := time.Unix(1e9, 0)
		report := SlowBuild(NewProgress(&out, 0), "shop", func() time.Time { return now })
		for n := 1; n <= packages; n++ {
			now = now.Add(time.Second)
			report(n, 90)
		}
		if out.String() != want {
			t.Errorf("%d packages: got %q, want %q", packages, out.String(), want)
		}
	}
}
