package endpoint

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	views "github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

// This file turns the connectors that a plan names into validated inputs and outputs of package spec. "Opening" a
// connector only looks it up in the registry and checks its options. It does no I/O.
//
// The order of the calls matters: a sink is told about the sources that were opened before it, so sources come first.

// An Opener opens the connectors of one plan and remembers its sources.
type Opener struct {
	Connectors    *spec.Registry
	Queue         *spec.Output   // the sink of dead letters, or nil
	QueueFailover []*spec.Output // its failover sinks

	plan         *plan.Plan
	sources      []spec.NamedInput // those that were opened so far
	hasEnvelopes bool              // rows carry the key and the headers of their source records
}

// NewOpener returns an opener that has opened nothing yet.
func NewOpener(p *plan.Plan, connectors *spec.Registry) *Opener {
	return &Opener{Connectors: connectors, plan: p, hasEnvelopes: slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		scan, _ := n.Op.(plan.Scan)
		return scan.Envelopes
	})}
}

// ReadsChangeLog reports whether a source that was opened reads the change log of a database table.
func (o *Opener) ReadsChangeLog() bool {
	return slices.ContainsFunc(o.sources, func(in spec.NamedInput) bool { return in.ChangeFields != nil })
}

// OpenSource opens the source of the named node, and remembers it for the sinks that are opened later.
func (o *Opener) OpenSource(name string, c plan.Connector, declared []column.Field) (*spec.Input, error) {
	s := o.Connectors.Source(c.Name)
	if s == nil {
		return nil, fmt.Errorf("this weir has no source %q", c.Name)
	}
	in, err := s.Open(c.Options, declared)
	o.sources = append(o.sources, spec.NamedInput{Name: name, Input: in})
	return in, err
}

// OpenMirror opens the source and the sink of a plan.Mirror.
func (o *Opener) OpenMirror(n *plan.Node, op plan.Mirror) (*spec.Input, *spec.Output, error) {
	in, err := o.OpenSource(n.Name, op.Source, nil)
	if err != nil {
		return nil, nil, err
	}
	sink := o.Connectors.Sink(op.Sink.Name)
	if sink == nil || sink.Mirror == nil {
		return nil, nil, fmt.Errorf("this weir has no sink %q that mirrors tables", op.Sink.Name)
	}
	out, err := sink.Mirror.Open(op.Sink.Options, spec.Rows{Schema: n.Schema, Sources: o.sources})
	return in, out, err
}

// OpenSink opens a sink. rows describes what the sink will receive.
func (o *Opener) OpenSink(c plan.Connector, rows spec.Rows) (*spec.Output, error) {
	s := o.Connectors.Sink(c.Name)
	if s == nil {
		return nil, fmt.Errorf("this weir has no sink %q", c.Name)
	}
	rows.Sources, rows.Envelopes = o.sources, o.hasEnvelopes
	return s.Open(c.Options, rows)
}

// OpenChain opens the sink of a plan.Write and its failover sinks, and returns them in that order.
func (o *Opener) OpenChain(n *plan.Node, op plan.Write) (chain []*spec.Output, err error) {
	_, ordered := n.Inputs[0].Op.(plan.Upserts)
	for _, c := range append([]plan.Connector{op.Sink}, op.Failover...) {
		out, err := o.OpenSink(c, spec.Rows{Schema: op.Encoded(n.Schema), Changes: op.Changes, Ordered: ordered})
		if err != nil {
			return nil, err
		}
		setDroppedColumns(out, op.Switch)
		chain = append(chain, out)
	}
	return chain, nil
}

// setDroppedColumns tells a sink which columns only earlier queries of its INSERT wrote. The sink would otherwise keep
// their old values when it rewrites a row.
func setDroppedColumns(out *spec.Output, s *plan.Switch) {
	if s != nil && len(s.Dropped) > 0 && out.Sink.Stores(spec.DroppedOption) {
		names, _ := json.Marshal(s.Dropped) // strings cannot fail
		out.Options[spec.DroppedOption] = string(names)
	}
}

// OpenQueue opens the sink of dead letters, if there is one.
func (o *Opener) OpenQueue(e plan.Errors) (err error) {
	if e.Action == plan.DeadLetter && e.Queue.Name != "" {
		o.Queue, err = o.OpenSink(e.Queue, spec.Rows{Schema: operator.DeadLetterSchema})
	}
	for _, c := range e.Failover {
		out, err := o.OpenSink(c, spec.Rows{Schema: operator.DeadLetterSchema})
		if err != nil {
			return err
		}
		o.QueueFailover = append(o.QueueFailover, out)
	}
	return err
}

// DescribeSources adds a description of each opened source upstream of a node to the map to, by the source's name. seen
// has the nodes that were already visited.
func (o *Opener) DescribeSources(n *plan.Node, seen map[*plan.Node]bool, to map[string]views.Source) {
	if seen[n] {
		return
	}
	seen[n] = true
	for _, in := range n.Inputs {
		o.DescribeSources(in, seen, to)
	}
	i := slices.IndexFunc(o.sources, func(in spec.NamedInput) bool { return in.Name == n.Name })
	if i < 0 {
		return
	}
	s := views.Source{Connector: o.sources[i].Source.Name}
	for _, d := range o.sources[i].Datasets() {
		if d.Kind != spec.Address { // it may hold credentials, and so may the query of a URL
			s.Datasets = append(s.Datasets, views.WithoutQuery(d.Name))
		}
	}
	to[n.Name] = s
}

// ReadsTable reports whether a source upstream of a node reads a Delta table.
func (o *Opener) ReadsTable(n *plan.Node) bool {
	sources := map[string]views.Source{}
	o.DescribeSources(n, map[*plan.Node]bool{}, sources)
	for _, s := range sources {
		if s.Connector == delta.Kind {
			return true
		}
	}
	return false
}
