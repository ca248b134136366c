package taskmanager

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// probeFor is how long all of a job's connectors may look.
const probeFor = 15 * time.Second

// probe lets connectors look at what they would open: each where its first subtask is to run.
func (m *Manager) probe(job spi.Job, p control.Prepare) error {
	settings := control.MergeSettings(m.opts.Settings, p.Settings)
	sources, sinks, err := m.connectors(job, &p.Plan.Graph, settings)
	if err != nil || !p.Probe {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeFor)
	defer cancel()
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
		look, ok := driver.(spi.Prober)
		if !ok {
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
		if err := look.Probe(ctx, env); err != nil {
			return fmt.Errorf("operator %q: %w", op.Name, err)
		}
	}
	return nil
}
