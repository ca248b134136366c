package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
)

func TestReporterSendsChangesAndHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := clock.Wall().Monotonic()
		r := New(api.DeploymentReport{Steps: []api.DeploymentStep{{State: api.StepPending}}})
		ctx, interrupt := context.WithCancel(t.Context())
		var got []string
		stop := r.Start(ctx, func(ctx context.Context, report api.DeploymentReport) error {
			got = append(got, fmt.Sprintf("%v %s %v", clock.Wall().Monotonic()-began, report.Steps[0].State, report.Final))
			if len(got) == 1 {
				return api.Unavailable
			}
			return ctx.Err()
		})
		<-clock.After(clock.Wall(), 9*time.Second)
		r.Begin(0)
		<-clock.After(clock.Wall(), 70*time.Second)
		r.End(0, "no slot")
		interrupt()
		want := []string{
			"0s pending false", "2s pending false", "10s running false", "1m8s running false", "1m19s failed true",
		}
		if err := stop(HastyTimeout); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	})
}

func TestReporterGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := func(ctx context.Context, _ api.DeploymentReport) error {
			<-ctx.Done()
			return ctx.Err()
		}
		if err := New(api.DeploymentReport{}).Start(t.Context(), frozen)(HastyTimeout); !errors.Is(err, context.Canceled) {
			t.Errorf("a frozen cluster: %v", err)
		}
	})
}
