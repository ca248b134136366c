package tablewatch

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// SetTargets gives the sources the targets of an epoch, which is 0 for those of the deployment. It must be called
// before they are told to cut that epoch. Sources without an entry read freely.
func (c *Client) SetTargets(epoch dataflow.Epoch, targets progress.Targets) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	if epoch < c.targetsOf {
		return
	}
	c.targetsOf, c.targets = epoch, targets
	for _, f := range c.followers {
		f.takeTarget()
	}
}

// takeTarget is called with the mutex held.
func (f *Follower) takeTarget() {
	target, governed := f.client.targets[string(f.opts.Source)]
	switch {
	case f.onTarget == nil:
	case governed:
		f.target.Store(&target)
		if t := f.table; target.Table != "" && target.Number > t.newest {
			t.newest = target.Number
			t.wake()
		}
		f.onTarget()
	case f.target.Swap(nil) != nil:
		f.onTarget()
	}
}

// ObeyTargets lets rounds govern the reader. changed is called when Target may have changed, and must not block.
func (f *Follower) ObeyTargets(changed func()) {
	f.client.w.mu.Lock()
	defer f.client.w.mu.Unlock()
	f.onTarget = changed
	f.takeTarget()
}

// Target returns the version at which the reader must stop, or nil if it reads freely. It takes no lock.
func (f *Follower) Target() *progress.Target { return f.target.Load() }

// ReportGate tells the job manager where the reader stops. The zero value says that it does not.
func (f *Follower) ReportGate(gate progress.Gate) {
	f.client.w.mu.Lock()
	defer f.client.w.mu.Unlock()
	f.read.Gate, f.unsent = gate, true
	f.client.signal()
}
