package node

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/node/status"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/project/lineage"
)

// alertsEvery is how often the leader evaluates the alert rules of projects.
const alertsEvery = 15 * time.Second

// projectWatch observes the projects of a cluster while this job manager leads.
type projectWatch struct {
	observer *status.Observer
	stop     func() // nil before start
}

// start evaluates the alert rules until stop is called.
func (w *projectWatch) start(c *Cluster) {
	connect := func(ctx context.Context, own map[string]string, connection string) (*kgo.Client, error) {
		return c.ConnectKafka(ctx, control.MergeSettings(c.opts.Settings, own), connection)
	}
	w.observer = status.NewObserver(status.ObserverOptions{Jobs: c.Jobs, Book: c.book, Lake: c.opts.Lake, Kafka: connect, Hide: c.opts.Secrets.Hide, Clock: clock.Wall()})
	alerter := status.NewAlerter(status.AlerterOptions{Objects: c.store, Leads: c.decides.Verify, Channels: ownSettings{c}.channels, Freshness: w.observer.Freshness, Log: c.opts.Log})
	failing := false
	w.stop = periodically(alertsEvery, func(ctx context.Context, _ int) {
		all, err := c.projects.All(ctx)
		if err == nil {
			err = alerter.Pass(ctx, all, w.observer.Facts(ctx, all))
		}
		if err != nil && !failing && ctx.Err() == nil {
			c.opts.Log.Warn("the alert rules of projects cannot be evaluated for now", "err", err)
		}
		failing = err != nil
	})
}

// ProjectStatus says what is broken in a project. It does not count dead letters.
func (c *Cluster) ProjectStatus(ctx context.Context, p *api.Project) (api.ProjectStatus, error) {
	all, err := c.projects.All(ctx)
	if err != nil {
		return api.ProjectStatus{}, err
	}
	data := c.watch.observer.Freshness(ctx, p, lineage.NewGraph(p.Resources).Datasets())
	facts := c.watch.observer.Facts(ctx, all)
	facts.Data = data
	return status.Decide(p, all, facts, c.opts.connectors()), nil
}

// ConnectKafka connects to the brokers that some settings give a connection.
func (c *Cluster) ConnectKafka(ctx context.Context, settings map[string]string, connection string) (*kgo.Client, error) {
	prefix := "connections.kafka." + connection + "."
	if settings[prefix+"bootstrap.servers"] == "" {
		return nil, api.Errorf(api.NotFound, "the cluster has no Kafka connection %q: GET /connections lists them", connection)
	}
	settings, err := c.opts.Secrets.RevealAll(withPrefix(settings, prefix))
	if err != nil {
		return nil, api.Wrap(api.Internal, err)
	}
	opts, err := kafka.ConnectionOptions(connection, settings)
	if err != nil {
		return nil, api.Wrap(api.Internal, err)
	}
	cl, err := browse.ConnectKafka(ctx, opts...)
	if err != nil {
		return nil, api.Errorf(api.Unavailable, "no broker of the Kafka connection %q answers: %w", connection, err)
	}
	return cl, nil
}
