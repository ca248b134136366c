package failover

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirstream/weir/stream/spi"
)

// That a sink refuses for good what waits on the disk is said at once: the machine may have no further row.
func TestBufferTellsOfRefusal(t *testing.T) {
	var log strings.Builder
	c := &chooser{chain: &chain{sinks: []Target{{Name: "http"}, {Name: "the errors"}}}, env: spi.Env{Log: slog.New(slog.NewTextHandler(&log, nil))},
		sides: []*side{{why: fmt.Errorf("it answers 401 Unauthorized: %w", spi.ErrStop)}}}
	f := &forwarder{chooser: c, ctx: context.Background()}
	f.run()
	if !strings.Contains(log.String(), "sink=http") || !strings.Contains(log.String(), "it answers 401 Unauthorized") {
		t.Errorf("the log says %q", log.String())
	}
}
