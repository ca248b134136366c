package driver

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// An idle source asks seldom, unless something could wait for its fetch to end.
func TestFetchWait(t *testing.T) {
	for _, tt := range []struct {
		option, value string
		holds         bool
		want          time.Duration
	}{
		{"topics", "t", false, 2 * time.Second},
		{"topics", "t", true, 500 * time.Millisecond},
		{"end", "latest", false, 500 * time.Millisecond},
		{"fetch.min.bytes", "1000", false, 500 * time.Millisecond},
		{"fetch.max.wait.ms", "50", false, 50 * time.Millisecond},
	} {
		options := map[string]string{"topics": "t", tt.option: tt.value}
		cfg, err := readSource(dataflow.Connector{Options: options}, map[string]string{"connections.kafka.default.bootstrap.servers": "localhost:1"}, "p", "in")
		if err != nil {
			t.Fatal(err)
		}
		if cfg.holds = tt.holds; cfg.fetchWait() != tt.want {
			t.Errorf("%v, holds: %v: a fetch waits for %v, want %v", options, tt.holds, cfg.fetchWait(), tt.want)
		}
	}
}
