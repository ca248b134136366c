package node

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	http "github.com/weirstream/weir/connectors/http/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// ingressLabel is that of nodes that take webhooks for all jobs that want it. It may say where:
// ingress=HOST:PORT.
const ingressLabel = "ingress"

// ingressOf returns whether labels let a node take webhooks, and the address where, "" where jobs say.
func ingressOf(labels []string) (is bool, address string, err error) {
	for _, l := range labels {
		name, at, _ := strings.Cut(l, "=")
		if name != ingressLabel {
			return false, "", fmt.Errorf("the label %q means nothing: there is ingress, or ingress=HOST:PORT", l)
		}
		is, address = true, at
	}
	return is, address, nil
}

// takeWebhooks runs an http.Ingress until end is called.
func takeWebhooks(in *http.Ingress, settings map[string]string, secrets *secret.Store) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan struct{})
	go func() {
		defer close(over)
		lake, err := secrets.Reveal(settings["lake.root"])
		if err == nil {
			in.Lake, in.Reveal = lake, secrets.RevealAll
			err = in.Run(ctx, builtin.Openers())
		}
		if err != nil {
			in.Log.Error("this node takes no webhooks", "error", err)
		}
	}()
	return func() {
		cancel()
		<-over
	}
}

// An entrance takes webhooks on a task manager from when it first knows the lake until it ends,
// whether there is a job manager or not.
type entrance struct {
	lake      string
	end       func()
	listening atomic.Bool // it has tried to open every webhook once
}

// follow begins to take webhooks for the cluster with these settings.
func (e *entrance) follow(o *TaskManagerOptions, settings map[string]string) {
	is, address, err := ingressOf(o.Labels)
	if !is || err != nil || e.end != nil && e.lake == settings["lake.root"] {
		return
	}
	e.close()
	in := &http.Ingress{Dir: o.Dir, Address: address, Log: o.Log, Polled: func() { e.listening.Store(true) }}
	e.lake, e.end = settings["lake.root"], takeWebhooks(in, settings, o.Secrets)
}

func (e *entrance) close() {
	if e.end != nil {
		e.end()
	}
}

const (
	doorsEvery = time.Second
	doorsAnew  = 60 // times, after which all are looked at: another job manager may have led meanwhile
)

// jobLister is what a webhookPublisher needs of the job manager.
type jobLister interface {
	Jobs() []jobmanager.Info
	Revision() uint64
	Leads() bool
}

// A webhookPublisher is the leader's side of the ingress role. It writes to the lake which webhooks jobs want.
type webhookPublisher struct {
	jobs jobLister
	opts Options
}

// start lets nodes know what jobs want them to listen for, until end is called. A job that is
// over keeps its doors unless it was cancelled: the next one of its pipeline goes on. here tells that
// this process is the node.
func (w webhookPublisher) start(here bool) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan struct{})
	go func() {
		defer close(over)
		var had map[string]string
		var doors []http.Door
		any, revision := false, uint64(0)
		said, leave := "", func() {}
		defer func() { leave() }()
		for n := 1; clock.Rest(ctx, doorsEvery) == nil; n++ {
			now := w.jobs.Revision()
			if now != revision {
				revision = now
				doors, any = w.doors()
			}
			if !any || !w.jobs.Leads() {
				continue // most lakes need not be asked
			}
			if n%doorsAnew == 0 {
				had = nil
			}
			var err error
			if had, err = w.publishDoors(ctx, doors, had); err != nil && ctx.Err() == nil && err.Error() != said {
				said = err.Error()
				w.opts.Log.Warn("nodes do not know yet which webhooks jobs want, it is tried again", "error", err)
			}
			if here {
				here, leave = false, takeWebhooks(&http.Ingress{Dir: w.opts.Dir, Log: w.opts.Log}, w.opts.Settings, w.opts.Secrets)
			}
		}
	}()
	return func() {
		cancel()
		<-over
	}
}

func (w webhookPublisher) publishDoors(
	ctx context.Context, doors []http.Door, had map[string]string,
) (map[string]string, error) {
	lake, err := w.opts.Secrets.Reveal(w.opts.Settings["lake.root"])
	if err != nil {
		return had, err
	}
	return http.PublishDoors(ctx, builtin.Openers(), lake, doors, had)
}

// doors returns those that are to be open, and whether any job has or had one.
func (w webhookPublisher) doors() (all []http.Door, any bool) {
	newest := map[dataflow.Pipeline][]http.Door{}
	for _, j := range w.jobs.Jobs() {
		doors := http.DoorsOf(j.Pipeline, &j.Plan.Graph)
		any = any || len(doors) > 0
		if j.Phase == fsm.Canceled || j.Phase == fsm.Cancelling {
			doors = nil
		}
		newest[j.Pipeline] = doors
	}
	for _, doors := range newest {
		all = append(all, doors...)
	}
	return all, any
}
