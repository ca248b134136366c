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

// This file has the ingress role, which accepts webhooks for jobs even while those jobs do not run or the cluster has
// no leader. Package connectors/http/driver does the listening, and calls a webhook endpoint a Door.
//
//	leader (webhookPublisher) -> list of webhooks in the lake -> task managers with the label ingress (ingressRole)
//
// The list goes through the lake and not through the control connection, so an ingress node does not depend on a
// leader. A cluster of one process is its own ingress node.

// ingressLabel marks the nodes that accept webhooks for all jobs that ask for it. It may have an address:
// ingress=HOST:PORT.
const ingressLabel = "ingress"

// parseIngressLabel reports whether labels make a node an ingress node, and returns the address to listen on. If that
// is "", the jobs choose the address.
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

// startIngress runs an http.Ingress in the background until stop is called.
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

// An ingressRole accepts webhooks on a task manager. It starts when the node first learns where the lake is, and
// continues until the node stops, with or without a leader.
type ingressRole struct {
	lake      string
	stop      func()
	listening atomic.Bool // it has tried to open every webhook once
}

// start begins to accept webhooks for the cluster with these settings, if the node has the label. When it is called
// again, it restarts the ingress only if the lake has changed.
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
	// After this many polls the whole list is checked again, because another leader may have changed it.
	webhookResyncPolls = 60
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

// start keeps the list of webhooks up to date until stop is called. With listenHere, this process also accepts the
// webhooks, as soon as any job has one.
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
				continue // most clusters have no webhooks, and need not access the lake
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

// publish makes the list in the lake equal to webhooks. published is the result of the previous call, or nil.
func (w webhookPublisher) publish(
	ctx context.Context, webhooks []http.Door, published map[string]string,
) (map[string]string, error) {
	lake, err := w.opts.Secrets.Reveal(w.opts.Settings["lake.root"])
	if err != nil {
		return published, err
	}
	return http.PublishDoors(ctx, builtin.Openers(), lake, webhooks, published)
}

// wantedWebhooks returns the webhooks of the newest job of each pipeline, and whether any job has or had one. A job
// that has ended keeps its webhooks unless it was cancelled, because the pipeline's next job continues from there.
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
