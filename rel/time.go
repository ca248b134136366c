package rel

import (
	"slices"
	"strings"
)

// A TimeKind says whether a column is a time attribute: one that advances as the job runs.
type TimeKind uint8

const (
	NotTime        TimeKind = iota
	EventTimeKind           // the watermark bounds the column
	ProcessingTime          // the column holds the time at which the row arrived
)

// TimeOf returns the kind of time that a column of the node holds.
func (n *Node) TimeOf(name string) TimeKind {
	switch op := n.Op.(type) {
	case Input:
		if op.Time != "" && strings.EqualFold(op.Time, name) {
			return EventTimeKind
		}
	case Scan:
		if op.Time != nil && strings.EqualFold(op.Time.Field, name) {
			return EventTimeKind
		}
	case Project:
		switch e := op.Value(name); {
		case e == nil:
		case e.Op == "fn:proctime":
			return ProcessingTime
		case nameOf(e) != "":
			return n.Inputs[0].TimeOf(nameOf(e))
		}
	case Filter, Unnest, Explode, Repeat, Expect, Normalize:
		return n.Inputs[0].TimeOf(name)
	case Union:
		kind := n.Inputs[0].TimeOf(name)
		if !slices.ContainsFunc(n.Inputs[1:], func(in *Node) bool { return in.TimeOf(name) != kind }) {
			return kind
		}
	}
	return NotTime
}
