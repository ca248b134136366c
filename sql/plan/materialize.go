package plan

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Materialize keeps a Delta table equal to its input, which has the mode Append or Retract. Retractions find their row
// by the input's key, or by all values if it has none. docs/internals/format/view.md describes the table.
type Materialize struct {
	Table       string            `plan:"Table"` // a name as in SQL, a path or a URL
	PartitionBy []string          `plan:"PartitionBy"`
	Comment     string            `plan:"Comment"`
	Properties  map[string]string `plan:"Properties"`

	// Definition is the script from which the query can be compiled again. Everybody who can read the table can read it.
	Definition string `plan:"Definition"`
	// Fingerprint identifies the meaning of the query. State that was kept for another fingerprint is refused.
	Fingerprint string `plan:"Fingerprint"`
	// Staged keeps the result invisible. When the node is restored without it, the result replaces the table's rows.
	Staged bool `plan:"Staged"`

	Continued *Continuation `plan:"Continued"` // nil if all rows are those of this query
	Carry     *Carry        `plan:"Carry"`
	// FormerKey, unless it is nil, has the names of the key's columns in the guard of the view's state.
	FormerKey []string `plan:"FormerKey"`
	// GroupIDs keeps the id of each row in the state of its group. See Node.Groups. An aggregate does so for one view.
	GroupIDs bool `plan:"GroupIDs"`
}

// Groups returns the aggregate of which a view has at most one row for each group, and the filters and projections
// between them, lowest first. It returns nil unless the view has the aggregate's key. Stored plans rely on this rule,
// so it may only be widened.
func (n *Node) Groups() (aggregate *Node, steps []*Node) {
	key := slices.Clone(n.Key)
	callsOut := func(e *expr.Expr) bool { return len(e.Externals()) > 0 }
	for in := n.Inputs[0]; len(key) > 0; in = in.Inputs[0] {
		switch op := in.Op.(type) {
		case Aggregate:
			if op.Window == nil && slices.EqualFunc(key, op.Keys, strings.EqualFold) {
				return in, steps
			}
			return nil, nil
		case Project:
			for i, name := range key {
				key[i] = nameOf(op.Columns[in.Schema.Index(name)].Value)
			}
		case Filter:
		default:
			return nil, nil
		}
		if slices.Contains(key, "") || slices.ContainsFunc(Exprs(in.Op), callsOut) {
			break
		}
		steps = slices.Insert(steps, 0, in)
	}
	return nil, nil
}

// HasGroupIDs reports whether a node, which may be nil, is a Materialize with GroupIDs.
func (n *Node) HasGroupIDs() bool {
	if n == nil {
		return false
	}
	view, _ := n.Op.(Materialize)
	return view.GroupIDs
}

func (o Materialize) String() string {
	text := "Materialize " + o.Table
	if len(o.PartitionBy) > 0 {
		text += ", partitioned by " + list(o.PartitionBy)
	}
	if o.Staged {
		text += ", staged"
	}
	return text
}

func (Materialize) arity() int { return 1 }

func (o Materialize) derive(n *Node) error {
	n.keepRows()
	if n.Mode == Upsert {
		return errors.New("a materialized view needs the old values of each changed row, and its input has only the new ones")
	}
	if err := n.Schema.Validate(); err != nil {
		return err
	}
	for _, f := range n.Schema.Fields {
		if hasVoid(f.Type) {
			return fmt.Errorf("column %q has a NULL without a type, which Delta cannot store: cast it, as in CAST(NULL AS STRING)", f.Name)
		}
	}
	return errors.Join(o.checkPartitions(n.Schema), o.checkProperties(), o.Carry.check(n))
}

func hasVoid(t *column.Type) bool {
	return t != nil && (t.IsVoid() || hasVoid(t.Elem) || hasVoid(t.Key) ||
		slices.ContainsFunc(t.Fields, func(f column.Field) bool { return hasVoid(f.Type) }))
}

func (o Materialize) checkPartitions(s *column.Schema) error {
	for i, name := range o.PartitionBy {
		switch at := s.Index(name); {
		case at < 0:
			return fmt.Errorf("the partition column %q is not a column of the query: select it", name)
		case !s.Fields[at].Type.Primitive():
			return fmt.Errorf("the partition column %q has the type %s, which cannot partition a table", name, s.Fields[at].Type)
		case column.ContainsFold(o.PartitionBy[:i], name):
			return fmt.Errorf("the partition column %q is named twice", name)
		}
	}
	if len(o.PartitionBy) == len(s.Fields) {
		return errors.New("every column is a partition column, and a Delta table needs one that is not")
	}
	return nil
}

// viewProperties are those of Delta's table properties that the job of a view honors.
var viewProperties = []string{
	"delta.checkpointInterval", "delta.dataSkippingNumIndexedCols", "delta.dataSkippingStatsColumns", "delta.deletedFileRetentionDuration",
	"delta.enableChangeDataFeed", "delta.enableDeletionVectors", "delta.logRetentionDuration", "delta.targetFileSize",
}

func (o Materialize) checkProperties() error {
	for _, name := range slices.Sorted(maps.Keys(o.Properties)) {
		switch lower := strings.ToLower(name); {
		case strings.HasPrefix(lower, "weir.view."):
			return fmt.Errorf("the property %s is set by the view itself: remove it", name)
		case strings.HasPrefix(lower, "delta.") && !slices.Contains(viewProperties, name):
			return fmt.Errorf("a materialized view cannot have the property %s: of Delta's properties it takes %s", name, list(viewProperties))
		}
	}
	return nil
}
