package monitor

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node/trends"
)

const (
	saveTrendsEvery = time.Minute
	lastSaveWithin  = 2 * time.Second
)

// Trends returns the figures of the cluster's pipelines over time. Close saves what is added to them.
func (m *Monitor) Trends() *trends.Recorder { return m.trends }

// StopTrends ends the recording, and saves the trends and the baselines of findings. A leader calls it before it resigns,
// while it may still write.
func (m *Monitor) StopTrends() {
	m.stopTrends()
	m.stopFindings()
}

// recordTrends samples the jobs and saves their trends until stop is called.
func (m *Monitor) recordTrends() (stop func()) {
	m.trends = trends.New(trends.Options{
		Objects: m.opts.Store, Cluster: m.opts.Jobs.Journals().ID, Leads: m.opts.Leads, Clock: clock.Wall(), Log: m.opts.Log,
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for clock.Rest(ctx, trends.Interval) == nil {
			jobs := m.opts.Jobs.Jobs()
			m.trends.Sample(jobs)
			m.overview.outlines.Prepare(jobs) // so that the first graph need not wait for them
		}
	})
	running.Go(func() { // apart, so that a store that hangs costs no sample
		for failing := false; ctx.Err() == nil; {
			err := saveWithin(ctx, saveTrendsEvery, m.trends.Save)
			if err != nil && !failing && ctx.Err() == nil {
				m.opts.Log.Warn("the trends of jobs are only in memory for now", "err", err)
			}
			pause := saveTrendsEvery
			if failing = err != nil; failing {
				pause = trends.Interval
			}
			_ = clock.Sleep(ctx, clock.Wall(), pause) // the loop asks ctx
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		running.Wait()
		_ = saveWithin(context.Background(), lastSaveWithin, m.trends.Flush) // it fails if another job manager leads
	})
}

func saveWithin(ctx context.Context, limit time.Duration, save func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return save(ctx)
}
