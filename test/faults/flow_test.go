package faults

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// A flow with a step that keeps state is killed again and again, and yet every number is in
// the table and in the topic once.
func TestFlowExactlyOnce(t *testing.T) {
	testenv.QuickPart(t, "faults")
	testenv.Python(t)
	w := newWorld(t, 997)
	w.env = []string{failpoint.EnvSpoil + "=3"}
	w.flow = filepath.Join("testdata", "numbers.yaml")
	p := plan{kills: 4, rate: 2000, seed: uint64(time.Now().UnixNano())}
	if os.Getenv("WEIR_FAULTS") == "full" {
		p.kills, p.least = 30, 500_000
	}
	w.mustBeClean(w.torture(p))
}
