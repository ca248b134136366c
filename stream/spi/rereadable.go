package spi

import "github.com/weirstream/weir/dataflow"

// A Rereadable is a SourceDriver whose input may be read by two attempts at a time. When a job is
// handed over, its next readers then begin behind the last barrier at once, and else only when
// the readers before them are closed and the checkpoint is committed.
type Rereadable interface {
	// Rereadable reports whether a reader of the declaration holds nothing for itself, and
	// changes nothing outside before Completed.
	Rereadable(c dataflow.Connector) bool
}

// A NodeBound is a SourceDriver or a SinkDriver whose data may be on the node that runs it, such as a port or a local
// file. Such a job is not moved to balance the cluster.
type NodeBound interface {
	// NodeBound reports whether the input or the output of the declaration is on the node.
	NodeBound(c dataflow.Connector) bool
}
