package jobfile

import (
	"fmt"
	"maps"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A Deployment is what the connectors of a job depend on, beside their options.
type Deployment struct {
	Settings           map[string]string // the named connections and the lake
	CheckpointInterval time.Duration
	Bounded            bool
}

// Drivers are those of the connectors that a job can use, by kind.
type Drivers struct {
	Sources map[string]spi.SourceDriver
	Sinks   map[string]spi.SinkDriver
}

// DriversOf returns the drivers of a registry.
func DriversOf(r *spec.Registry) Drivers { return Drivers{r.SourceDrivers(), r.SinkDrivers()} }

type optionChecker interface {
	Check(dataflow.Connector, map[string]string) error
}

// of returns the driver of a source or a sink, or nil.
func (all Drivers) of(op dataflow.Operator) optionChecker {
	if op.Kind == dataflow.KindSource {
		return all.Sources[op.Connector.Kind]
	}
	return all.Sinks[op.Connector.Kind]
}

// Admit asks the driver of a source or a sink whether it accepts the operator, and adds the options that follow from the
// deployment. It contacts no server. Both a submission and weir check go through it.
func (all Drivers) Admit(op dataflow.Operator, d Deployment) error {
	driver, c := all.of(op), op.Connector
	if driver == nil {
		return fmt.Errorf("this weir has no %s connector of kind %q", op.Kind, c.Kind)
	}
	if err := driver.Check(*c, d.Settings); err != nil {
		return err
	}
	if paced, ok := driver.(spi.PacedSink); ok {
		more, err := paced.Pace(*c, d.Settings, d.CheckpointInterval)
		if err != nil {
			return err
		}
		maps.Copy(c.Options, more)
	}
	switch source, ok := driver.(spi.Bounder); {
	case ok && d.Bounded:
		end, err := source.Bound(*c)
		maps.Copy(c.Options, end)
		return err
	case ok && c.AwaitedBy != "" && !spec.Ends(source, *c):
		return fmt.Errorf("it has no end and no rule for event time, so %q would wait for ever: "+
			"give its Read a rule, stream.EventTime, stream.RecordTime or stream.ProcessingTime", c.AwaitedBy)
	}
	return nil
}
