package thin

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Large files go with rests by their size, until those have taken long enough.
func TestOut(t *testing.T) {
	for _, tt := range []struct {
		sizes []int64
		rests time.Duration
		stay  int
	}{{[]int64{10, 8 << 20, 2 << 20}, 10 * restPerMiB, 1}, {[]int64{900 << 20, 900 << 20, 900 << 20}, restMost, 1}} {
		dir := t.TempDir()
		for i, size := range tt.sizes {
			path := filepath.Join(dir, string(rune('a'+i)))
			if err := os.WriteFile(path, nil, 0o600); err != nil || os.Truncate(path, size) != nil {
				t.Fatal(path, err)
			}
		}
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			Out(clock.Wall(), dir)
			if left, err := os.ReadDir(dir); err != nil || len(left) != tt.stay || time.Since(began) != tt.rests {
				t.Errorf("%d files of %v are left after %v (%v), want %d after %v", len(left), tt.sizes, time.Since(began), err, tt.stay, tt.rests)
			}
		})
	}
}
