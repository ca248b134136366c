package tablewatch

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
)

// AnnounceProgress tells the job manager how far a sink has come, whose table was announced before. Unlike a version,
// a report is no hint, so its checkpoint must be complete and committed.
func (c *Client) AnnounceProgress(table string, sink dataflow.OperatorID, r *progress.Report) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	for _, w := range c.writes {
		if w.table == table && w.sink == sink {
			w.progress, w.sent = r, -1
			c.signal()
		}
	}
}

// takeProgress keeps the reports that a notice has for the follower. The mutex is held.
func (f *Follower) takeProgress(n control.Notice) {
	if reports, ok := n.Progress[f.read.Table]; ok && f.read.Timed {
		f.reports, f.read.Digest = reports, progress.Digest(reports)
		f.onProgress()
	}
}

// Reports returns the newest reports of the table's running writers. The caller must not change them.
func (f *Follower) Reports() []progress.Report {
	f.client.w.mu.Lock()
	defer f.client.w.mu.Unlock()
	return f.reports
}

// Subscribe asks the job manager for Reports. changed is called when others have arrived, and must not block.
func (f *Follower) Subscribe(changed func()) {
	f.client.w.mu.Lock()
	defer f.client.w.mu.Unlock()
	f.onProgress, f.read.Timed = changed, true
}
