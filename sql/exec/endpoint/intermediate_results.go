package endpoint

import (
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

// Between two checkpoints, a result passes through states that no commit has. An update is a retraction and then an
// insertion, and an outer join pads a row until its partner arrives. Constraints and exactly-once sinks must not see
// these states, so their operators combine changes until the barrier. This file decides which nodes do that, and
// package changelog has their buffers.

// hasOnlySourceChanges reports whether each change of a node is that of a record in a source, and no intermediate result.
func hasOnlySourceChanges(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Scan, plan.Normalize, plan.Project, plan.Filter, plan.Expect, plan.Union, plan.Explode:
		return !slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return !hasOnlySourceChanges(in) })
	}
	return false
}

// NeedsNetChanges reports whether a node acts on the net changes of each checkpoint.
func (o *Opener) NeedsNetChanges(n *plan.Node) bool {
	if len(n.Inputs) != 1 || n.Inputs[0].Mode != plan.Retract {
		return false
	}
	switch op := n.Op.(type) {
	case plan.Expect: // a bad record is rejected at once, while its position in the source is known
		return op.OnViolation != plan.RejectRow || !hasOnlySourceChanges(n)
	case plan.Upserts:
		return slices.ContainsFunc(operator.ReadersOf(o.plan, n), o.writesExactlyOnce)
	case plan.Write:
		logsChanges := op.Format != nil && op.Format.Name == record.Debezium
		return logsChanges && !hasOnlySourceChanges(n.Inputs[0]) && o.writesExactlyOnce(n)
	}
	return false
}

func (o *Opener) writesExactlyOnce(n *plan.Node) bool {
	op, writes := n.Op.(plan.Write)
	if !writes {
		return false
	}
	rows := spec.Rows{Schema: op.Encoded(n.Schema), Changes: op.Changes, Ordered: op.Changes}
	out, _ := o.OpenSink(op.Sink, rows) // lowering the node reports the error
	return out != nil && out.ExactlyOnce
}

// The ways in which the rows of a scan reach a node.
const (
	reaches          = 1 << iota
	reachesAsPartner // an outer join pads other rows while they are missing
	reachesAsPadded  // an outer join pads them
)

// DelaysCheckpoints reports whether checkpoints must wait for the first snapshot or the backlog of a scan, because a
// part of it could violate a FAIL UPDATE. A snapshot must also not leave rows padded for another constraint or a sink.
//
// A stream whose own rows are padded does not wait, because it would read on to rows that are newer than the partners.
func (o *Opener) DelaysCheckpoints(scan *plan.Node, snapshot bool) bool {
	ways := map[*plan.Node]int{scan: reaches}
	for _, n := range o.plan.Nodes {
		join, _ := n.Op.(plan.Join)
		padsLeft, padsRight := join.Kind.Pads()
		for side, in := range n.Inputs {
			ways[n] |= ways[in]
			switch {
			case ways[in] == 0:
			case side == 1 && padsLeft, side == 0 && padsRight:
				ways[n] |= reachesAsPartner
			case padsLeft || padsRight:
				ways[n] |= reachesAsPadded
			}
		}
		constraint, _ := n.Op.(plan.Expect)
		fails := ways[n] != 0 && constraint.OnViolation == plan.FailJob
		partner := ways[n]&reachesAsPartner != 0
		waits := fails && (partner || ways[n]&reachesAsPadded == 0)
		if snapshot {
			waits = partner || fails && !hasOnlySourceChanges(n)
		}
		if waits && o.NeedsNetChanges(n) {
			return true
		}
	}
	return false
}
