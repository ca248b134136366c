package endpoint

import (
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

// This file decides which nodes must not see intermediate results, and which sources delay checkpoints for that reason.
//
// Between two checkpoints, a result passes through states that no commit has. An update is a retraction and then an
// insertion, and an outer join pads a row with nulls until its matching row ("partner") arrives:
//
//	orders LEFT JOIN customers:  +(order 1, NULL)  -(order 1, NULL)  +(order 1, Ann)   net: +(order 1, Ann)
//
// Constraints and exactly-once sinks must not see these states, so their operators combine changes until the checkpoint
// barrier and act on the net changes. Package changelog has the buffers for that.

// hasOnlySourceChanges reports whether every change that a node emits stems from one record of a source, so that none
// is an intermediate result.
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

// These flags describe the paths on which the rows of a scan reach a node.
const (
	reaches          = 1 << iota // on any path
	reachesAsPartner             // through an outer join that pads other rows while these are missing
	reachesAsPadded              // through an outer join that pads these rows
)

// DelaysCheckpoints reports whether checkpoints must wait until a scan has read its initial snapshot (if snapshot is
// set) or its backlog. That is the case if a partial input could violate a constraint with ON VIOLATION FAIL UPDATE. A
// partial snapshot must also not leave rows null-padded for another constraint or for an exactly-once sink.
//
// A stream whose own rows are padded does not wait, because it would read on to rows that are newer than their
// partners.
func (o *Opener) DelaysCheckpoints(scan *plan.Node, snapshot bool) bool {
	// The plan lists each node after its inputs, so one pass propagates the flags.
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
