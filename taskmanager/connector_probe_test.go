package taskmanager

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

type slowProber time.Duration

func (d slowProber) Probe(ctx context.Context, _ spi.Env) error {
	return clock.Sleep(ctx, clock.Wall(), time.Duration(d))
}

func TestProbesOverlapAndShareNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		probes, began := slices.Repeat([]probe{{Prober: slowProber(2 * time.Second)}}, 200), time.Now()
		if err := runProbes(probes); err != nil || time.Since(began) != 26*time.Second {
			t.Errorf("200 probes took %v: %v", time.Since(began), err)
		}
		probes[70] = probe{Prober: slowProber(time.Hour), env: spi.Env{Operator: "stuck"}}
		if err := runProbes(probes); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "stuck") {
			t.Errorf("got %v", err)
		}
	})
}
