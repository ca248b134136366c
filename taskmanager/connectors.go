package taskmanager

import (
	"fmt"
	"maps"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// connectors returns the drivers that an attempt of the job may use: those that are
// linked into this process and those that the job brings. Nobody else has asked the
// latter yet whether they take their options.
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
