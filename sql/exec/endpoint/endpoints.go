package endpoint

import (
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/sql/plan"
)

// This file lists the sources, sinks, views and lookup tables of a plan, and the datasets (tables, topics, files)
// behind them. That is the job's lineage. Listing it only parses the options of connectors: it does no I/O and builds
// no operators.

// Endpoints are what a plan reads and writes.
type Endpoints struct {
	Inputs  []spec.NamedInput
	Outputs []NamedOutput // the sinks and their failover sinks, but no views
	Queue   *spec.Output  // the dead-letter queue, or nil
	Views   []string
	Lookups []string // the lake tables that lookups read

	QueueFailover []*spec.Output
	LookupFiles   []string
}

// A NamedOutput is a sink with the name of its node.
type NamedOutput struct {
	Name string
	*spec.Output
}

// EndpointsOf returns the endpoints of a plan. It fails if the options of a connector are invalid.
func EndpointsOf(p *plan.Plan, connectors *spec.Registry) (e Endpoints, err error) {
	o := NewOpener(p, connectors)
	if err := o.OpenQueue(p.Errors); err != nil {
		return e, err
	}
	for _, n := range p.Nodes {
		if err := e.add(o, n); err != nil {
			return Endpoints{}, fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	e.Inputs, e.Queue, e.QueueFailover = o.sources, o.Queue, o.QueueFailover
	return e, nil
}

func (e *Endpoints) add(o *Opener, n *plan.Node) (err error) {
	switch op := n.Op.(type) {
	case plan.Scan:
		_, err = o.OpenSource(n.Name, op.Source, op.Declared)
	case plan.Write:
		var chain []*spec.Output
		chain, err = o.OpenChain(n, op)
		for _, out := range chain {
			e.Outputs = append(e.Outputs, NamedOutput{n.Name, out})
		}
	case plan.Mirror:
		var out *spec.Output
		_, out, err = o.OpenMirror(n, op)
		e.Outputs = append(e.Outputs, NamedOutput{op.SinkName, out})
	case plan.Materialize:
		e.Views = append(e.Views, op.Table)
	case plan.LookupTable:
		if op.Table != "" {
			e.Lookups = append(e.Lookups, op.Table)
		}
	case plan.Lookup:
		if op.File != "" {
			e.LookupFiles = append(e.LookupFiles, op.File)
		}
		if op.Table != "" {
			e.Lookups = append(e.Lookups, op.Table)
		}
	}
	return err
}

// Queues returns the sink of dead letters and its failover sinks.
func (e Endpoints) Queues() []*spec.Output {
	if e.Queue == nil {
		return nil
	}
	return append([]*spec.Output{e.Queue}, e.QueueFailover...)
}

// Reads returns the datasets of the sources.
func (e Endpoints) Reads() (all []spec.Dataset) {
	for _, in := range e.Inputs {
		all = append(all, in.Datasets()...)
	}
	return all
}

// LookedUp returns the tables of the lake and the files that are read without a source.
func (e Endpoints) LookedUp() (all []spec.Dataset) {
	for _, table := range e.Lookups {
		all = append(all, spec.Dataset{Kind: spec.LakeTable, Name: table})
	}
	for _, file := range e.LookupFiles {
		all = append(all, spec.Dataset{Kind: spec.Files, Name: file})
	}
	return all
}

// Writes returns the datasets of the sinks, the views and the dead-letter queue.
func (e Endpoints) Writes() (all []spec.Dataset) {
	for _, out := range e.Outputs {
		all = append(all, out.Datasets()...)
	}
	for _, table := range e.Views {
		all = append(all, spec.Dataset{Kind: spec.LakeTable, Name: table})
	}
	for _, queue := range e.Queues() {
		all = append(all, queue.Datasets()...)
	}
	return all
}
