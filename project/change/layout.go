package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A placement says how one output becomes part of the plan that an upgraded job runs.
type placement struct {
	name  string
	op    plan.Op
	pos   int
	input *plan.Node
	// stored says that input is a node of the previous plan, which keeps its name. Otherwise it is a node of the new
	// plan, and it and all nodes below it are copied into a generation.
	stored     bool
	retired    bool // it runs only until a staged output replaces it, or stays if that is abandoned
	generation int
	readers    map[string]string // as Past.Readers
}

// nameOf returns the name that a node below the output gets.
func (p placement) nameOf(n *plan.Node) string {
	if p.stored {
		return n.Name
	}
	return inGeneration(n.Name, p.generation)
}

// readerOf returns the name of the source operator that a scan below the output gets.
func (p placement) readerOf(scan *plan.Node) string {
	return cmp.Or(p.readers[p.nameOf(scan)], p.nameOf(scan))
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
	plan  *plan.Plan
	nodes map[string]*plan.Node
	scans map[string]plan.Scan
}

// layOut returns the plan of some outputs, with the settings of next. options has the scan of next, if there is one,
// whose options a scan of the previous plan gets.
func layOut(next, previous *plan.Plan, outputs []placement, options map[*plan.Node]plan.Scan) (*plan.Plan, error) {
	p := *next
	p.Nodes = nil
	l := layout{&p, map[string]*plan.Node{}, map[string]plan.Scan{}}
	below := make([][]*plan.Node, len(outputs))
	for _, stored := range []bool{true, false} { // the old views keep the types of their columns while they run
		for i, o := range outputs {
			if o.stored != stored {
				continue
			}
			below[i] = Only(map[bool]*plan.Plan{true: previous, false: next}[stored], o.input).Nodes
			l.noteScans(o, below[i], options)
		}
	}
	for i, o := range outputs {
		if err := l.add(o, below[i]); err != nil {
			return nil, fmt.Errorf("%s cannot run beside the previous version of the job: %w", o.name, err)
		}
	}
	var sinks []*plan.Node
	for _, o := range OutputsOf(l.plan) {
		sinks = append(sinks, o.Node)
	}
	return Only(l.plan, sinks...), nil // a node that two plans reach in different ways needs only one of them
}

// noteScans lets each scan read the columns that an output expects of it.
func (l *layout) noteScans(o placement, nodes []*plan.Node, options map[*plan.Node]plan.Scan) {
	for _, n := range nodes {
		op, ok := n.Op.(plan.Scan)
		if !ok {
			continue
		}
		if now, ok := options[n]; ok {
			op = withOptionsOf(op, now, o.retired)
		}
		if other, ok := l.scans[o.readerOf(n)]; ok {
			op = widened(other, op)
		}
		l.scans[o.readerOf(n)] = op
	}
}

// withFields returns fields, followed by those of more that have other names.
func withFields(fields, more []column.Field) []column.Field {
	more = slices.DeleteFunc(slices.Clone(more), func(f column.Field) bool { return column.FieldIndex(fields, f.Name) >= 0 })
	return slices.Concat(fields, more)
}

// widened returns a scan that also reads the columns of another scan of its table.
func widened(s, other plan.Scan) plan.Scan {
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
func (l *layout) add(o placement, below []*plan.Node) error {
	made := map[*plan.Node]*plan.Node{}
	for _, n := range below {
		var inputs []*plan.Node
		for _, in := range n.Inputs {
			inputs = append(inputs, made[in])
		}
		op := n.Op
		if IsScan(n) {
			op = l.scans[o.readerOf(n)]
		}
		now, err := l.node(o.nameOf(n), op, n, inputs...)
		if err == nil && (IsScan(n) || hasMoreCalls(now, n)) {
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
func (l *layout) node(name string, op plan.Op, original *plan.Node, inputs ...*plan.Node) (*plan.Node, error) {
	if n := l.nodes[name]; n != nil {
		_, expects := op.(plan.Expect) // its name says nothing about its rows
		if expects && (n.Inputs[0] != inputs[0] || plan.Fingerprint(n.Op) != plan.Fingerprint(op)) {
			name = optimize.InGeneration(optimize.BaseName(name)+" again", optimize.GenerationOf(name))
			return l.node(name, op, original, inputs...)
		}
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
func (l *layout) narrowed(scan, planned *plan.Node) (*plan.Node, error) {
	if scan.Schema.Struct().Equal(planned.Schema.Struct()) {
		return scan, nil
	}
	pick := plan.Pick(planned.Names())
	for i, f := range planned.Schema.Fields {
		if !scan.Schema.Fields[scan.Schema.Index(f.Name)].Type.Equal(f.Type) {
			pick.Columns[i].Value = plan.Null(f.Type)
		}
	}
	name := fmt.Sprint("columns_", optimize.BaseName(scan.Name), "_", optimize.Hash(plan.Fingerprint(pick))[:optimize.ShortHash])
	return l.node(optimize.InGeneration(name, optimize.GenerationOf(scan.Name)), pick, planned, scan)
}
