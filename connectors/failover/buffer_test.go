package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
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

// After the last row, an agent waits for a sink that is down, but not for one that a user has to change.
func TestBufferStopsForANeededChange(t *testing.T) {
	for _, c := range []struct {
		cause       error
		last, stops bool
	}{{spec.ErrNeedsChange, true, true}, {spec.ErrNeedsChange, false, false}, {errors.New("down"), true, false}} {
		f := &forwarder{chooser: &chooser{chain: &chain{sinks: []Target{{Name: "delta"}}}}, left: 1, cause: c.cause}
		_, err := f.Commit(t.Context(), 1, []dataflow.CommitHandle{{Data: fmt.Appendf(nil, `{"last":%t}`, c.last)}})
		if errors.Is(err, spi.ErrStop) != c.stops {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// An agent does not buffer the rows of a database sink. Those that the database rejects still become dead letters.
func TestDeadLettersOfAnUnbufferedSink(t *testing.T) {
	for _, kind := range []string{"postgres", "mysql"} {
		to := Declare("sink", Config{
			Targets: targets(kind, stream.Sink{Kind: kind}), Connectors: registry.WithoutMySQLDrivers(nil), Buffer: 1 << 20,
			DeadLetters: &DeadLetters{Sink: files.Sink("bad", "json")},
		})
		if s, ok := to.Driver.(*chain); !ok || !s.alone || to.Options["continues"] != kind {
			t.Errorf("%s is declared without its dead-letter output: %+v", kind, to)
		}
	}
}
