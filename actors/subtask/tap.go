package subtask

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A Look is shown rows [from, Len) of b, which it must not keep, and tells whether it wants more.
type Look func(b spi.Batch, from int) (more bool)

// Watch shows the rows that leave an output port of an operator, first those that wait behind it. Only
// one looks at a port. It reports whether the operator is here.
func (m *Machine) Watch(name dataflow.OperatorID, port int, tap Look) bool {
	for _, o := range m.ops {
		if o.cfg.Name != name || port >= len(o.outs) {
			continue
		}
		p := &o.outs[port]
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

// feedTap gives the rows that leave a port to whoever watches it.
func (p *port) feedTap(b spi.Batch) {
	if p.tap != nil && !p.tap(b, 0) {
		p.tap = nil
	}
}
