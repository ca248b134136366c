package sqljob

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/rel/optimize"
)

// A placement says how one output becomes part of the plan that an upgraded job runs.
type placement struct {
	name  string
	op    rel.Op
	pos   int
	input *rel.Node
	// stored says that input is a node of the previous plan, which keeps its name. Otherwise it is a node of the new
	// plan, and it and all nodes below it are copied into a generation.
	stored     bool
	generation int
}

// nameOf returns the name that a node below the output gets.
func (p placement) nameOf(n *rel.Node) string {
	if p.stored {
		return n.Name
	}
	return inGeneration(n.Name, p.generation)
}

// inGeneration returns the name of a node in a generation, whichever generation it is in now.
func inGeneration(name string, generation int) string {
	if optimize.GenerationOf(name) > 0 {
		name = optimize.BaseName(name)
	}
	return optimize.InGeneration(name, generation)
}

// A layout joins the nodes of two plans into one. Nodes with the same name have the same rows and columns, so they
// become one node. Scans are the exception: the two plans may read other columns of a table.
type layout struct {
	plan  *rel.Plan
	nodes map[string]*rel.Node
	scans map[string]rel.Scan
}

// layOut returns the plan of some outputs, with the settings of next. options has the scan of next, if there is one,
// whose options a scan of the previous plan gets.
func layOut(next, previous *rel.Plan, outputs []placement, options map[*rel.Node]rel.Scan) (*rel.Plan, error) {
	plan := *next
	plan.Nodes = nil
	l := layout{&plan, map[string]*rel.Node{}, map[string]rel.Scan{}}
	below := make([][]*rel.Node, len(outputs))
	for _, stored := range []bool{true, false} { // the old views keep the types of their columns while they run
		for i, o := range outputs {
			if o.stored != stored {
				continue
			}
			below[i] = only(map[bool]*rel.Plan{true: previous, false: next}[stored], o.input).Nodes
			l.noteScans(o, below[i], options)
		}
	}
	for i, o := range outputs {
		if err := l.add(o, below[i]); err != nil {
			return nil, fmt.Errorf("%s cannot run beside the previous version of the job: %w", o.name, err)
		}
	}
	var sinks []*rel.Node
	for _, o := range outputsOf(l.plan) {
		sinks = append(sinks, o.Node)
	}
	return only(l.plan, sinks...), nil // a node that two plans reach in different ways needs only one of them
}

// noteScans lets each scan read the columns that an output expects of it.
func (l *layout) noteScans(o placement, nodes []*rel.Node, options map[*rel.Node]rel.Scan) {
	for _, n := range nodes {
		op, ok := n.Op.(rel.Scan)
		if !ok {
			continue
		}
		if now, ok := options[n]; ok {
			op.Source, op.Declared, op.Time = now.Source, withFields(op.Declared, now.Declared), now.Time
		}
		if other, ok := l.scans[o.nameOf(n)]; ok {
			op = widened(other, op)
		}
		l.scans[o.nameOf(n)] = op
	}
}

// withFields returns fields, followed by those of more that have other names.
func withFields(fields, more []column.Field) []column.Field {
	more = slices.DeleteFunc(slices.Clone(more), func(f column.Field) bool { return column.FieldIndex(fields, f.Name) >= 0 })
	return slices.Concat(fields, more)
}

// widened returns a scan that also reads the columns of another scan of its table.
func widened(s, other rel.Scan) rel.Scan {
	columns := withFields(s.Columns.Fields, other.Columns.Fields)
	if len(columns) == len(s.Columns.Fields) {
		return s
	}
	optional := make([]bool, len(columns))
	copy(optional, s.Optional)
	for i := len(s.Columns.Fields); i < len(columns) && other.Optional != nil; i++ {
		optional[i] = other.Optional[other.Columns.Index(columns[i].Name)]
	}
	s.Columns, s.Optional, s.Order = column.NewSchema(columns...), optional, nil
	return s
}

// add adds an output and the nodes below it.
func (l *layout) add(o placement, below []*rel.Node) error {
	made := map[*rel.Node]*rel.Node{}
	for _, n := range below {
		var inputs []*rel.Node
		for _, in := range n.Inputs {
			inputs = append(inputs, made[in])
		}
		op := n.Op
		if isScan(n) {
			op = l.scans[o.nameOf(n)]
		}
		now, err := l.node(o.nameOf(n), op, n, inputs...)
		if err == nil && isScan(n) {
			now, err = l.narrowed(now, n)
		}
		if err != nil {
			return err
		}
		if !now.Schema.Struct().Equal(n.Schema.Struct()) {
			return fmt.Errorf("%q would have two kinds of rows", now.Name)
		}
		made[n] = now
	}
	n, err := l.plan.Add(o.name, o.op, made[o.input])
	if err == nil {
		n.Pos = o.pos
	}
	return err
}

// node returns the node with a name, and adds it if it is not there yet. It is a copy of original.
func (l *layout) node(name string, op rel.Op, original *rel.Node, inputs ...*rel.Node) (*rel.Node, error) {
	if n := l.nodes[name]; n != nil {
		return n, nil
	}
	n, err := l.plan.Add(name, op, inputs...)
	if err != nil {
		return nil, err
	}
	n.Pos, n.Key, l.nodes[name] = original.Pos, original.Key, n
	return n, nil
}

// narrowed returns the rows of a shared scan with the columns of the scan that an output was planned with. A column that
// the scan reads with another type is null: only the outputs that are rebuilt depend on it, and they have their own scan.
func (l *layout) narrowed(scan, planned *rel.Node) (*rel.Node, error) {
	if scan.Schema.Struct().Equal(planned.Schema.Struct()) {
		return scan, nil
	}
	pick := rel.Pick(planned.Names())
	for i, f := range planned.Schema.Fields {
		if !scan.Schema.Fields[scan.Schema.Index(f.Name)].Type.Equal(f.Type) {
			pick.Columns[i].Value = rel.Null(f.Type)
		}
	}
	name := fmt.Sprint("columns_", optimize.BaseName(scan.Name), "_", optimize.Hash(rel.Fingerprint(pick))[:optimize.ShortHash])
	return l.node(optimize.InGeneration(name, optimize.GenerationOf(scan.Name)), pick, planned, scan)
}
