package subtask

import "github.com/weirstream/weir/stream/spi"

// This file runs the pass that converts restored keyed state to the layout that its operator knows (spi.Converter).
//
// Invariants:
//   - The pass ends before the operator gets a row of a restored key group, a watermark or a barrier. So a part has
//     only keys of the layout that it records in dataflow.OpState.Layout.
//   - The pass is needed if any restored part has a lower layout. A task manager that does not know the field leaves it
//     out, so the pass is repeated after the job has run on one.

// beginConverting starts the pass, if the operator's restored state may need it.
func (o *op) beginConverting() {
	if r, ok := o.cfg.Runner.(spi.Converter); ok && r.Layout() > o.cfg.Layout {
		o.m.converting, o.m.changed = o, true // even an idle job is to record the layout
	}
}

// convertState converts some keys, and reports whether it could. It waits for spills as the input does.
func (m *Machine) convertState(o *op) (moved bool) {
	if m.memoryStalled {
		return false
	}
	was := m.enter(o.i)
	done, err := o.cfg.Runner.(spi.Converter).Convert()
	m.leave(was)
	if err != nil {
		m.fail(o.i, m.codeError(err))
	}
	if done {
		m.converting = nil
	}
	return true
}
