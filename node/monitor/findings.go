package monitor

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node/findings"
)

const (
	stepFindingsEvery = time.Second
	saveFindingsEvery = 5 * time.Second // what is due; mostly nothing is
	saveFindingsIn    = time.Minute
)

// Findings returns what watches the data of the cluster's projects.
func (m *Monitor) Findings() *findings.Service { return m.findings }

func (m *Monitor) newFindings() *findings.Service {
	s := findings.New(findings.Options{
		Jobs: m.opts.Jobs, Projects: m.opts.Settings.Store.All, Outline: m.overview.Outline,
		Objects: m.opts.Store, Leads: m.opts.Leads, Clock: clock.Wall(), Log: m.opts.Log,
	})
	m.observer.AddFindings(s.Findings)
	return s
}

// watchData feeds the counts of jobs to the rules of findings until stop is called.
func (m *Monitor) watchData() (stop func()) {
	stopSteps := background.Every(stepFindingsEvery, func(ctx context.Context, _ int) {
		ctx, cancel := context.WithTimeout(ctx, outlinePatience)
		defer cancel()
		m.findings.Step(ctx)
	})
	ctx, cancel := context.WithCancel(context.Background())
	var saving sync.WaitGroup
	saving.Go(func() { // apart, so that a store that hangs delays no finding
		for failing := false; ctx.Err() == nil; _ = clock.Rest(ctx, saveFindingsEvery) {
			err := saveWithin(ctx, saveFindingsIn, m.findings.Save)
			if err != nil && !failing && ctx.Err() == nil {
				m.opts.Log.Warn("the baselines of findings cannot be read or stored for now", "err", err)
			}
			failing = err != nil
		}
	})
	return sync.OnceFunc(func() {
		stopSteps()
		cancel()
		saving.Wait()
		_ = saveWithin(context.Background(), lastSaveWithin, m.findings.Flush) // it fails if another job manager leads
	})
}
