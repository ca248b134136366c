package taskmanager

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// This file checks a job's connectors before it is deployed. While the job manager prepares a new version of a job,
// each connector that implements spi.Prober looks at the topic, table or server that it would open. A wrong address is
// thus refused while the old version still runs.
//
// Each connector is probed once in the cluster, by the node that is to run its subtask 0. Each probe has its own
// timeout. Built-in connectors are probed concurrently, and a job's own one at a time. These probes are unrelated to
// control.Probe, which is part of checkpointing.

const (
	probeTimeout        = 15 * time.Second // for each connector
	maxConcurrentProbes = 16
)

// probeConnectors validates the job's own connectors and, if p asks for it, runs this node's probes.
func (m *Manager) probeConnectors(job spi.Job, p control.Prepare) error {
	settings := control.MergeSettings(m.opts.Settings, p.Settings)
	sources, sinks, err := m.connectors(job, &p.Plan.Graph, settings)
	if err != nil || !p.Probe {
		return err
	}
	var probes []probe
	for i := range p.Plan.Graph.Operators {
		op := &p.Plan.Graph.Operators[i]
		if op.Connector == nil || !slices.ContainsFunc(p.Subtasks, func(s dataflow.SubtaskID) bool {
			return s.Index == 0 && slices.Contains(p.Plan.Chain(s.Chain).Operators, op.Name)
		}) {
			continue
		}
		var driver any = sinks[op.Connector.Kind]
		if op.Kind == dataflow.KindSource {
			driver = sources[op.Connector.Kind]
		}
		prober, ok := driver.(spi.Prober)
		if !ok || slices.Contains(p.Unprobed, op.Name) {
			continue
		}
		env := spi.Env{
			Pipeline: p.Pipeline, Operator: op.Name, Attempt: p.Attempt, Parallelism: 1, Connector: *op.Connector, Settings: settings,
			Elem: job.Elem(op.Name, 0), Schema: op.Schema, Hooks: job.Hooks(op.Name), Log: m.opts.Log.With("operator", string(op.Name)),
			Now: func() int64 { return m.opts.Clock.Now().UnixMicro() }, Wake: func() {}, Count: func(string, int64) {},
		}
		if op.Connector.Format != "" {
			if env.Value, err = m.opts.Value(*op, env.Elem); err != nil {
				return fmt.Errorf("operator %q: %w", op.Name, err)
			}
		}
		probes = append(probes, probe{prober, env, isOwn(job, op.Connector.Kind)})
	}
	return runProbes(probes)
}

type probe struct {
	spi.Prober
	env spi.Env
	own bool // the connector is part of the job's code, and may not expect concurrent calls
}

func isOwn(job spi.Job, kind string) bool {
	own, ok := job.(spi.OwnConnectors)
	if !ok {
		return false
	}
	sources, sinks := own.OwnConnectors()
	return sources[kind] != nil || sinks[kind] != nil
}

// runProbes runs probes concurrently until one fails, and returns the first error in their order.
func runProbes(probes []probe) error {
	errs := make([]error, len(probes))
	g, failed := errgroup.WithContext(context.Background())
	g.SetLimit(maxConcurrentProbes)
	for i, p := range probes {
		run := func() error {
			// After a failure, queued probes are skipped. The first batch always runs, so that the reported error does
			// not depend on which goroutine was faster.
			if failed.Err() != nil && i >= maxConcurrentProbes {
				return nil
			}
			ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
			defer cancel()
			if err := p.Probe(ctx, p.env); err != nil {
				errs[i] = fmt.Errorf("operator %q: %w", p.env.Operator, err)
			}
			return errs[i]
		}
		if !p.own {
			g.Go(run)
		} else if run() != nil {
			break
		}
	}
	_ = g.Wait() // errs has its error
	return cmp.Or(errs...)
}
