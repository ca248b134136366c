package taskmanager

import (
	"fmt"
	"maps"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file assembles the connector drivers of a job: the built-in ones, and custom ones from the job's own code. The
// shared maps in Options are never modified, so one job's drivers are invisible to other jobs.

// connectors returns the drivers that an attempt of the job may use. It also validates the options of custom
// connectors, which no earlier step has done. Invalid options are a RefusedError.
func (m *Manager) connectors(job spi.Job, g *dataflow.Graph, settings map[string]string) (map[string]spi.SourceDriver, map[string]spi.SinkDriver, error) {
	own, ok := job.(spi.OwnConnectors)
	if !ok {
		return m.opts.Sources, m.opts.Sinks, nil
	}
	mySources, mySinks := own.OwnConnectors()
	for i := range g.Operators {
		op := &g.Operators[i]
		if op.Connector == nil || !op.Connector.Own {
			continue
		}
		var driver interface {
			Check(dataflow.Connector, map[string]string) error
		}
		if op.Kind == dataflow.KindSource {
			driver = mySources[op.Connector.Kind]
		} else {
			driver = mySinks[op.Connector.Kind]
		}
		if err := driver.Check(*op.Connector, settings); err != nil {
			return nil, nil, &RefusedError{fmt.Errorf("operator %q: %w", op.Name, err)}
		}
	}
	sources, sinks := maps.Clone(m.opts.Sources), maps.Clone(m.opts.Sinks)
	maps.Copy(sources, mySources)
	maps.Copy(sinks, mySinks)
	return sources, sinks, nil
}
