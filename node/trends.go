package node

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

// trendKeeper samples the jobs and saves their trends while this job manager leads.
type trendKeeper struct {
	recorder *trends.Recorder
	stop     func() // nil before start
}

// Trends returns the figures of the cluster's pipelines over time. Close saves what is added to them.
func (c *Cluster) Trends() *trends.Recorder { return c.trends.recorder }

func (k *trendKeeper) start(c *Cluster) {
	k.recorder = trends.New(trends.Options{Objects: c.store, Cluster: c.Jobs.Journals().ID, Leads: c.decides.Verify, Clock: clock.Wall(), Log: c.opts.Log})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for clock.Rest(ctx, trends.Interval) == nil {
			jobs := c.Jobs.Jobs()
			k.recorder.Sample(jobs)
			c.overview.outlines.Prepare(jobs) // so that the first graph need not wait for them
		}
	})
	running.Go(func() { // apart, so that a store that hangs costs no sample
		for failing := false; ctx.Err() == nil; {
			err := k.save(ctx, saveTrendsEvery)
			if err != nil && !failing && ctx.Err() == nil {
				c.opts.Log.Warn("the trends of jobs are only in memory for now", "err", err)
			}
			pause := saveTrendsEvery
			if failing = err != nil; failing {
				pause = trends.Interval
			}
			_ = clock.Sleep(ctx, clock.Wall(), pause) // the loop asks ctx
		}
	})
	k.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		_ = k.save(context.Background(), lastSaveWithin) // it fails if another job manager leads, and then a minute is lost
	})
}

func (k *trendKeeper) save(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return k.recorder.Save(ctx)
}
