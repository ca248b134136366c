package sqljob

import (
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// Outline returns the table, clause or view that each operator of the job's graph serves. A node that the planner has
// added is part of the step before or after it, if no other step shares the rows between them.
func (j *Job) Outline(map[string]string) (map[dataflow.OperatorID]*exec.Step, error) {
	readers, ofNode := map[*plan.Node][]*plan.Node{}, map[*plan.Node]*exec.Step{}
	for _, n := range j.running().Nodes {
		for _, in := range n.Inputs {
			readers[in] = append(readers[in], n)
		}
	}
	forward := map[*plan.Node]bool{} // it joins the step after it, if it can
	for _, n := range j.running().Nodes {
		forward[n] = servesReader(n) || servesInput(n)
		if servesInput(n) && len(readers[n.Inputs[0]]) == 1 && !forward[n.Inputs[0]] {
			forward[n] = false
			ofNode[n] = ofNode[n.Inputs[0]]
			continue
		}
		s := &exec.Step{Name: n.Name, Windowed: exec.Windowed(n)}
		s.Kind, s.Label = describe(n)
		if _, s.Detail, _ = strings.Cut(n.Op.String(), " "); len(n.Inputs) == 0 || len(readers[n]) == 0 {
			s.Detail = "" // it only repeats the connector or the table
		}
		// A node that the optimizer has moved has the position of a table. During a rebuild, some are of the old text.
		moved := len(n.Inputs) > 0 && slices.ContainsFunc(j.plan.Nodes, func(o *plan.Node) bool { return change.IsScan(o) && o.Pos == n.Pos })
		if !moved && j.target == nil {
			s.Line = (&syntax.Error{Pos: n.Pos}).In(j.SQL).Line
		}
		ofNode[n] = s
	}
	for _, n := range slices.Backward(j.running().Nodes) {
		if forward[n] && len(readers[n]) == 1 {
			ofNode[n] = ofNode[readers[n][0]]
		}
	}
	return exec.StepsOf(j.running(), j.lowering(), ofNode)
}

// servesInput reports whether a node only changes the form of its input's rows.
func servesInput(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Project:
		return !slices.ContainsFunc(op.Columns, func(c plan.Column) bool { return c.Value.Op != "col" })
	case plan.Normalize, plan.Versions, plan.Provenance, plan.Inherit, plan.Idle, plan.Seed:
		return true
	}
	return false
}

// servesReader reports whether a node prepares rows for the next one.
func servesReader(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Upserts, plan.Updates, plan.Periods, plan.Stamp, plan.Contenders, plan.CurrentWatermark, plan.Watermark:
		return true
	}
	return false
}

// describe returns the kind and the label of a node, in the words of SQL.
func describe(n *plan.Node) (kind, label string) {
	switch op := n.Op.(type) {
	case plan.Scan:
		return op.Source.Name, optimize.BaseName(n.Name)
	case plan.Write:
		return op.Sink.Name, optimize.BaseName(n.Name)
	case plan.Materialize:
		return "view", "materialized view"
	case plan.Filter:
		return "where", "where"
	case plan.During:
		return "where", "time filter"
	case plan.Project:
		return "select", "select"
	case plan.Aggregate:
		if op.Window != nil {
			return "window", naming("window", "window by", op.Keys)
		}
		return "aggregate", naming("aggregate", "group by", op.Keys)
	case plan.Windows:
		return "window", naming("assign windows", "sessions by", op.Partition)
	case plan.Join:
		return describeJoin("", op)
	case plan.WindowJoin:
		return describeJoin("window ", op.Join)
	case plan.IntervalJoin:
		return describeJoin("interval ", op.Join)
	case plan.TemporalJoin:
		return describeJoin("temporal ", op.Join)
	case plan.LookupJoin:
		return describeJoin("lookup ", op.Join)
	case plan.TopN:
		return "top", naming("top rows", "top rows by", op.Partition)
	case plan.FirstRow:
		return "dedupe", naming("first row", "first row by", op.Partition)
	case plan.Over:
		return "over", naming("over", "over, partition by", op.Partition)
	case plan.Match:
		return "match", naming("match_recognize", "match_recognize by", op.Partition)
	case plan.Sort:
		return "sort", "order by"
	case plan.Explode:
		return "unnest", "unnest"
	case plan.Normalize:
		return "changes", naming("changes", "changes by", op.Key)
	}
	kind = strings.ToLower(plan.StoredName(n.Op))
	return kind, kind
}

func describeJoin(prefix string, j plan.Join) (kind, label string) {
	if j.Kind != plan.InnerJoin {
		prefix = j.Kind.String() + " " + prefix
	}
	return "join", naming(prefix+"join", prefix+"join on", j.LeftKeys)
}

var identifier = regexp.MustCompile(`^[\pL_][\pL\pN_]*$`)

// naming returns a phrase with some columns. It returns the label alone if there are none, or if one is named after an
// expression.
func naming(alone, phrase string, columns []string) string {
	if len(columns) == 0 || slices.ContainsFunc(columns, func(name string) bool { return !identifier.MatchString(name) }) {
		return alone
	}
	return phrase + " " + strings.Join(columns, ", ")
}
