package monitor

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/findings"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/status"
	"github.com/weirstream/weir/node/trends"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule/book"
)

// alertsEvery is how often the leader evaluates the alert rules of projects.
const alertsEvery = 15 * time.Second

// Options is what a Monitor needs of its cluster. All fields are required.
type Options struct {
	Jobs       *jobmanager.Manager
	Book       *book.Book
	Settings   *projects.Settings
	Store      objstore.Store // the checkpoint store
	Lake       string         // with the values of its secrets
	Connectors *spec.Registry
	Leads      func() error // fails if another job manager may lead by now
	Log        *slog.Logger
	Audits     status.AuditSource

	PublicReason status.PublicReason
}

// A Monitor observes a cluster for one term of its leader. It changes no job and no DAG.
type Monitor struct {
	opts     Options
	observer *status.Observer
	overview *Overview
	trends   *trends.Recorder // nil before Start
	findings *findings.Service

	stopAlerts, stopTrends, stopFindings, stopLineage func()
}

// New returns a Monitor that already posts OpenLineage events. The caller must close it.
func New(o Options) *Monitor {
	m := &Monitor{opts: o, stopAlerts: func() {}, stopTrends: func() {}, stopFindings: func() {}}
	connect := func(ctx context.Context, own map[string]string, connection string) (*kgo.Client, error) {
		return m.ConnectKafka(ctx, control.MergeSettings(o.Settings.Cluster, own), connection)
	}
	m.observer = status.NewObserver(status.ObserverOptions{
		Jobs: o.Jobs, Book: o.Book, Lake: o.Lake, Kafka: connect, Hide: o.Settings.Secrets.Hide, Clock: clock.Wall(),
		Audits:    o.Audits,
		Unchecked: func(d api.Dataset) []string { return m.findings.Unchecked(d) },
	})
	m.overview = newOverview(o, m.observer)
	m.findings = m.newFindings()
	m.stopLineage = reportLineage(o)
	return m
}

// Start begins to evaluate alert rules and to record trends. The job manager must have resumed its jobs.
func (m *Monitor) Start() {
	m.stopAlerts = m.evaluateAlerts()
	m.stopTrends = m.recordTrends()
	m.stopFindings = m.watchData()
}

// Close ends all background work and saves the trends.
func (m *Monitor) Close() {
	m.stopAlerts()
	m.StopTrends()
	m.stopLineage()
}

// evaluateAlerts evaluates the alert rules of projects until stop is called.
func (m *Monitor) evaluateAlerts() (stop func()) {
	alerter := status.NewAlerter(status.AlerterOptions{
		Objects: m.opts.Store, Leads: m.opts.Leads, Channels: m.opts.Settings.Channels,
		Freshness: m.observer.Freshness, PublicReason: m.opts.PublicReason, Log: m.opts.Log,
	})
	failing := false
	return background.Every(alertsEvery, func(ctx context.Context, _ int) {
		all, err := m.opts.Settings.Store.All(ctx)
		if err == nil {
			err = alerter.Pass(ctx, all, m.observer.Facts(ctx, all))
		}
		if err != nil && !failing && ctx.Err() == nil {
			m.opts.Log.Warn("the alert rules of projects cannot be evaluated for now", "err", err)
		}
		failing = err != nil
	})
}

// AddFindings makes the findings of a source part of every status from now on.
func (m *Monitor) AddFindings(source status.FindingSource) { m.observer.AddFindings(source) }

// ProjectStatus says what is broken in a project. It does not count dead letters.
func (m *Monitor) ProjectStatus(ctx context.Context, p *api.Project) (api.ProjectStatus, error) {
	all, err := m.opts.Settings.Store.All(ctx)
	if err != nil {
		return api.ProjectStatus{}, err
	}
	data := m.observer.Freshness(ctx, p, lineage.NewGraph(p.Resources).Datasets())
	facts := m.observer.Facts(ctx, all)
	facts.Data = data
	return status.Decide(p, all, facts, m.opts.Connectors), nil
}

// ConnectKafka connects to the brokers that some settings give a connection.
func (m *Monitor) ConnectKafka(ctx context.Context, settings map[string]string, connection string) (*kgo.Client, error) {
	prefix := "connections.kafka." + connection + "."
	if !kafka.NamesBrokers(connection, settings) {
		return nil, api.Errorf(api.NotFound, "the cluster has no Kafka connection %q: GET /connections lists them", connection)
	}
	settings, err := m.opts.Settings.Secrets.RevealAll(control.SettingsUnder(settings, prefix))
	if err != nil {
		return nil, api.Wrap(api.Internal, err)
	}
	opts, err := kafka.ConnectionOptions(connection, settings)
	if err != nil {
		return nil, api.Wrap(api.Internal, err)
	}
	cl, err := fetch.Connect(ctx, opts...)
	if err != nil {
		return nil, api.Errorf(api.Unavailable, "no broker of the Kafka connection %q answers: %w", connection, err)
	}
	return cl, nil
}
