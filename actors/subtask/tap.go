package subtask

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file lets a caller observe the rows that leave an operator of a running job, to show samples of them to users.
// A tap only reads: it does not change, delay or keep any row. Each output port has at most one tap, which is removed
// as soon as it wants no more rows.

// A Look is a tap. It receives rows [from, Len) of b, which it must not keep, and reports whether it wants more.
type Look func(b spi.Batch, from int) (more bool)

// Watch installs a tap on an output port of an operator, replacing any other. It reports whether this subtask has
// that operator and port.
func (m *Machine) Watch(name dataflow.OperatorID, port int, tap Look) bool {
	for _, o := range m.ops {
		if o.cfg.Name != name || port >= len(o.outs) {
			continue
		}
		p := &o.outs[port]
		// The tap first gets the rows that are queued behind the port, because under backpressure no others may come.
		for _, c := range p.to {
			waiting := &rowQueue{}
			switch c := c.(type) {
			case *op:
				waiting = &c.waiting
			case *out:
				waiting = &c.waiting
			}
			for _, r := range waiting.batches {
				if !tap(r.b, r.from) {
					return true
				}
			}
		}
		p.tap = tap
		return true
	}
	return false
}

// feedTap shows a batch to the port's tap, if it has one.
func (p *port) feedTap(b spi.Batch) {
	if p.tap != nil && !p.tap(b, 0) {
		p.tap = nil
	}
}
