package bench

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/cost"
	"github.com/weirstream/weir/internal/objstore/meter"
)

const chainKeys = 20

// chains measures views in chains, with a job each: first without input, and then while every row changes.
func (f *fleet) chains() error {
	o := f.opts
	o.Tell(fmt.Sprintf("starting %d views", o.Views))
	if err := f.startChains(); err != nil {
		return err
	}
	o.Tell(fmt.Sprintf("waiting %v for the views to become idle, and measuring for as long", o.Duration))
	if err := f.sleep(o.Duration); err != nil {
		return err
	}
	idle, err := f.measure(func() error { return f.sleep(o.Duration) })
	if err != nil {
		return err
	}
	f.reportUsage("idle", idle)
	f.reportRequests("idle view and minute", idle.requests, float64(o.Views)*idle.took.Minutes())

	o.Tell("measuring with input")
	if err := f.input.feed(f.ctx, chainKeys, time.Duration(o.Depth)*o.Interval); err != nil {
		return err
	}
	f.input.sent = nil
	busy, err := f.measure(func() error { return f.input.feed(f.ctx, chainKeys, o.Duration) })
	if err != nil {
		return err
	}
	f.reportUsage("busy", busy)
	for i := range o.Views {
		if err := f.await(f.view(i), f.input.sums); err != nil {
			return err
		}
	}
	return f.reportCommits(busy, f.bucket.meter.Take())
}

// view names a view by its place in its chain, and by the chain. View i reads view i-1, unless it begins a chain.
func (f *fleet) view(i int) string { return fmt.Sprintf("v%d_%03d", i%f.opts.Depth, i/f.opts.Depth) }

// startChains starts the first view of each chain, then the second, and so on. A view is aged before it has a reader.
func (f *fleet) startChains() error {
	if err := f.input.feed(f.ctx, chainKeys, 0); err != nil {
		return err
	}
	steps := []func(int) error{f.startView, func(i int) error { return f.await(f.view(i), f.input.sums) }}
	if f.opts.Age > 0 {
		stop := func(i int) error { return f.command("stop", f.view(i)) }
		age := func(i int) error { return f.bucket.padLog(f.ctx, f.view(i), f.opts.Age) }
		steps = append(steps, stop, age, f.startView)
	}
	for level := range f.opts.Depth {
		for _, step := range steps {
			for i := level; i < f.opts.Views; i += f.opts.Depth {
				if err := step(i); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (f *fleet) startView(i int) error {
	if i%f.opts.Depth == 0 {
		return f.submit(f.view(i), eventsTable+sumsView(f.view(i), "events"))
	}
	return f.submit(f.view(i), sumsView(f.view(i), f.view(i-1)))
}

func billed(log meter.Log) cost.Requests {
	return cost.Requests{
		Writes: float64(log.Count(meter.Put, meter.List)), Reads: float64(log.Count(meter.Get, meter.Head)),
	}
}

func (f *fleet) reportUsage(phase string, w window) {
	f.report(phase+" cost", billed(w.requests).Monthly(w.took), "dollars a month")
	f.report(phase+" CPU", 100*w.cpu.Seconds()/w.took.Seconds(), "% of a core")
	f.report(phase+" memory", float64(f.rss()>>20), "MiB")
}

// reportCommits reports the cost of the commits in a window, and the delay of its events. later has the requests from
// then until all views had caught up.
func (f *fleet) reportCommits(w window, later meter.Log) error {
	var count, bytes float64
	var hops, delays []time.Duration
	var upstream []tableCommit
	log := slices.Concat(w.requests, later)
	for i := range f.opts.Views {
		commits, err := f.bucket.commits(f.ctx, f.view(i), log)
		if err != nil {
			return err
		}
		for _, c := range commits {
			if c.at.Sub(w.began) <= w.took {
				count, bytes = count+1, bytes+float64(c.bytes)
			}
		}
		for _, c := range upstream {
			hops = appendDelay(hops, commits, c.newest, c.at)
		}
		upstream = commits
		if (i+1)%f.opts.Depth == 0 || i+1 == f.opts.Views {
			upstream = nil
			for _, sent := range f.input.sent {
				delays = appendDelay(delays, commits, sent, sent)
			}
		}
	}
	if count == 0 {
		return errors.New("bench: no view committed during the measurement: raise --duration")
	}
	f.reportRequests("checkpoint of a changed view", w.requests, count)
	f.report("time between commits of a view", w.took.Seconds()*float64(f.opts.Views)/count, "s")
	f.report("PUTs and LISTs of a checkpoint", billed(w.requests).Writes/count, "")
	f.report("GETs and HEADs of a checkpoint", billed(w.requests).Reads/count, "")
	f.report("log entry of a commit", bytes/count/1000, "KB")
	logBytes := w.requests.Matching("/_delta_log/").Bytes(meter.Put)
	f.report("log of a commit, with maintenance", float64(logBytes)/count/1000, "KB")
	f.reportDelays("delay of each further job", hops)
	f.reportDelays("delay from the topic to the last view", delays)
	return nil
}

// appendDelay appends the time from since until the first commit that has an event.
func appendDelay(delays []time.Duration, commits []tableCommit, event, since time.Time) []time.Duration {
	if i := slices.IndexFunc(commits, func(c tableCommit) bool { return !c.newest.Before(event) }); i >= 0 {
		return append(delays, commits[i].at.Sub(since))
	}
	return delays
}

func (f *fleet) reportDelays(name string, delays []time.Duration) {
	if len(delays) > 0 {
		slices.Sort(delays)
		f.report(name+", median", Percentile(delays, 0.5)/1000, "s")
		f.report(name+", 99th percentile", Percentile(delays, 0.99)/1000, "s")
	}
}
