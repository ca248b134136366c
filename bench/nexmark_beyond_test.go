package bench

import (
	"strings"
	"testing"
)

// The second run gets a tenth of what the first held, and what it misses is named.
func TestBeyond(t *testing.T) {
	for _, tt := range []struct {
		name        string
		state, rss  int64 // MiB
		perCPU      float64
		missed, err string
	}{
		{name: "both hold", state: 1005, rss: 612, perCPU: 31},
		{name: "slow and large", state: 1005, rss: 613, perCPU: 30, missed: "speed memory"},
		{name: "the first run spills", state: 4000, err: "not at ease"},
		{name: "nothing to divide", state: 9, err: "too little"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			const ample = 8 << 30
			r, err := Beyond(ample, 10, func(budget int64) (NexmarkResult, error) {
				if budget == ample {
					return NexmarkResult{PerCPU: 100, Usage: Usage{StateBytes: tt.state << 20}}, nil
				}
				return NexmarkResult{PerCPU: tt.perCPU, Usage: Usage{RSSBytes: tt.rss << 20}}, nil
			})
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("got %v, want %q", err, tt.err)
				}
			} else if missed := strings.Join(r.Missed, " "); err != nil || r.Budget != 100<<20 || missed != tt.missed {
				t.Errorf("a budget of %d misses %q, %v; want 100 MiB and %q", r.Budget, missed, err, tt.missed)
			}
		})
	}
}
