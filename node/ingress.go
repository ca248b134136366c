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

// parseIngressLabel returns whether labels let a node take webhooks, and the address where, "" where jobs say.
func parseIngressLabel(labels []string) (is bool, address string, err error) {
	for _, l := range labels {
		name, at, _ := strings.Cut(l, "=")
		if name != ingressLabel {
			return false, "", fmt.Errorf("the label %q means nothing: there is ingress, or ingress=HOST:PORT", l)
		}
		is, address = true, at
	}
	return is, address, nil
}

// startIngress runs an http.Ingress until end is called.
func startIngress(in *http.Ingress, settings map[string]string, secrets *secret.Store) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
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
		<-done
	}
}

// An ingressRole takes webhooks on a task manager from when it first knows the lake until it ends,
// whether there is a job manager or not.
type ingressRole struct {
	lake      string
	stop      func()
	listening atomic.Bool // it has tried to open every webhook once
}

// start begins to take webhooks for the cluster with these settings.
func (e *ingressRole) start(o *TaskManagerOptions, settings map[string]string) {
	is, address, err := parseIngressLabel(o.Labels)
	if !is || err != nil || e.stop != nil && e.lake == settings["lake.root"] {
		return
	}
	e.close()
	in := &http.Ingress{Dir: o.Dir, Address: address, Log: o.Log, Polled: func() { e.listening.Store(true) }}
	e.lake, e.stop = settings["lake.root"], startIngress(in, settings, o.Secrets)
}

func (e *ingressRole) close() {
	if e.stop != nil {
		e.stop()
	}
}

const (
	webhookPollInterval = time.Second
	webhookResyncPolls  = 60 // times, after which all are looked at: another job manager may have led meanwhile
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
func (w webhookPublisher) start(listenHere bool) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		var published map[string]string
		var webhooks []http.Door
		used, revision := false, uint64(0)
		lastWarning, stopIngress := "", func() {}
		defer func() { stopIngress() }()
		for n := 1; clock.Rest(ctx, webhookPollInterval) == nil; n++ {
			now := w.jobs.Revision()
			if now != revision {
				revision = now
				webhooks, used = w.wantedWebhooks()
			}
			if !used || !w.jobs.Leads() {
				continue // most lakes need not be asked
			}
			if n%webhookResyncPolls == 0 {
				published = nil
			}
			var err error
			if published, err = w.publish(ctx, webhooks, published); err != nil && ctx.Err() == nil && err.Error() != lastWarning {
				lastWarning = err.Error()
				w.opts.Log.Warn("nodes do not know yet which webhooks jobs want, it is tried again", "error", err)
			}
			if listenHere {
				listenHere, stopIngress = false, startIngress(&http.Ingress{Dir: w.opts.Dir, Log: w.opts.Log}, w.opts.Settings, w.opts.Secrets)
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

func (w webhookPublisher) publish(
	ctx context.Context, webhooks []http.Door, published map[string]string,
) (map[string]string, error) {
	lake, err := w.opts.Secrets.Reveal(w.opts.Settings["lake.root"])
	if err != nil {
		return published, err
	}
	return http.PublishDoors(ctx, builtin.Openers(), lake, webhooks, published)
}

// wantedWebhooks returns those that are to be open, and whether any job has or had one.
func (w webhookPublisher) wantedWebhooks() (all []http.Door, used bool) {
	newest := map[dataflow.Pipeline][]http.Door{}
	for _, j := range w.jobs.Jobs() {
		webhooks := http.DoorsOf(j.Pipeline, &j.Plan.Graph)
		used = used || len(webhooks) > 0
		if j.Phase == fsm.Canceled || j.Phase == fsm.Cancelling {
			webhooks = nil
		}
		newest[j.Pipeline] = webhooks
	}
	for _, webhooks := range newest {
		all = append(all, webhooks...)
	}
	return all, used
}
