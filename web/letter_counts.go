package web

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/deadletter"
)

const (
	countWithin = 20 * time.Second // for all dead-letter queues of a project, or for one in the background
	countHolds  = time.Minute      // if the queue has not changed
	// The graph is shown for hours, so its counts hold longer, and it waits only briefly for the first ones.
	graphCountHolds = 10 * time.Minute
	countPatience   = 60 * time.Millisecond
)

// letterCounts remembers how many dead letters are pending, because counting them reads the whole queue.
type letterCounts struct {
	changes atomic.Int64 // of counts
	pacer   background.Pacer

	reading sync.Mutex // held while a queue is read, so that one is in memory at a time
	mu      sync.Mutex
	byJob   map[string]letterCount // guarded by mu
}

type letterCount struct {
	job     dataflow.JobID
	changed time.Time // the queue's DatasetStatus.Updated
	counted time.Time
	pending int64
	byStep  map[string]int64
	outline *steps.Outline
	err     error
}

// holds reports whether a count is still that of a job's queue.
func (n letterCount) holds(job dataflow.JobID, changed time.Time, limit time.Duration) bool {
	return n.job == job && n.err == nil && !changed.IsZero() && n.changed.Equal(changed) && clock.Wall().Now().Sub(n.counted) < limit
}

// addTo adds to a dataset of the job the letters that would have reached it.
func (n letterCount) addTo(row *api.DatasetStatus, job string) {
	if n.err == nil {
		var lacks int64
		for step, letters := range n.byStep {
			if n.outline.Lacks(row.Dataset, step) {
				lacks += letters
			}
		}
		jobmanager.AddFigure(&row.DeadLetters, lacks)
	} else {
		row.Unknown = cmp.Or(row.Unknown, "the dead letters of "+job+" cannot be counted: "+n.err.Error())
	}
}

func (c *letterCounts) known(name string) (n letterCount, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, ok = c.byJob[name]
	return n, ok
}

// read counts the pending dead letters of a pipeline's newest job, whose queue last changed at some time.
func (c *letterCounts) read(ctx context.Context, s *server, name string, changed time.Time) letterCount {
	c.reading.Lock()
	defer c.reading.Unlock()
	ctx = token.WithCaller(ctx, token.Caller{Role: token.Admin}) // only counts are shown
	n := letterCount{changed: changed, counted: clock.Wall().Now()}
	job, err := s.jobs.Job(name)
	var q *deadletter.Queue
	if err == nil {
		q, err = deadletter.OfJob(ctx, builtin.Connectors(), ownCluster{s: s, settings: job.Settings}, name, nil)
	}
	if err == nil {
		q.MaxBytes = maxQueueBytes
		err = q.Read(ctx)
		n.pending, n.byStep = int64(len(q.Pending)), map[string]int64{}
		for _, letter := range q.Pending {
			n.byStep[letter.Step]++
		}
		n.outline = s.cluster.Overview().Outline(ctx, &job)
	}
	n.job, n.err = job.ID, s.cluster.Secrets().HideError(err)

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byJob == nil {
		c.byJob = map[string]letterCount{}
	}
	if old, ok := c.byJob[name]; !ok || old.pending != n.pending || (old.err == nil) != (n.err == nil) {
		c.changes.Add(1)
	}
	c.byJob[name] = n
	return n
}

// recount follows a change of a queue, if anybody has been shown its count.
func (c *letterCounts) recount(ctx context.Context, s *server, name dataflow.Pipeline) {
	if _, shown := c.known(string(name)); shown {
		ctx, cancel := context.WithTimeout(ctx, countWithin)
		defer cancel()
		c.read(ctx, s, string(name), time.Time{})
	}
}

// count adds the pending dead letters of each job of a project to the datasets that the job writes.
func (c *letterCounts) count(ctx context.Context, s *server, p *api.Project, rows []api.DatasetStatus) {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	byDataset := map[api.Dataset]*api.DatasetStatus{}
	for i := range rows {
		byDataset[rows[i].Dataset] = &rows[i]
	}
	for _, r := range p.Resources {
		outputs := map[*api.DatasetStatus]bool{}
		var queue *api.DatasetStatus
		for _, o := range r.Outputs {
			if o.Mode == api.WriteDeadLetters {
				queue = byDataset[o.Dataset]
			} else {
				outputs[byDataset[o.Dataset]] = true
			}
		}
		if queue == nil {
			continue
		}
		var n letterCount
		if !queue.Empty {
			job, err := s.jobs.Job(r.Name)
			if n, _ = c.known(r.Name); err != nil || !n.holds(job.ID, queue.Updated, countHolds) {
				n = c.read(ctx, s, r.Name, queue.Updated)
			}
		}
		for row := range outputs {
			n.addTo(row, r.Name)
		}
	}
}

// addTo adds the known counts to a graph, and starts to count the queues that may have changed.
func (c *letterCounts) addTo(ctx context.Context, s *server, l *api.Lineage) {
	byID := map[string]*api.LineageDataset{}
	for i := range l.Datasets {
		byID[l.Datasets[i].ID] = &l.Datasets[i]
	}
	c.refresh(ctx, s, l.Jobs, byID)
	for i := range l.Jobs {
		j := &l.Jobs[i]
		queue := byID[j.Queue]
		n, counted := c.known(string(j.Name))
		switch {
		case queue == nil || !counted && !queue.Empty:
			continue
		case queue.Empty:
			n = letterCount{}
		}
		if n.err == nil {
			j.DeadLetters, queue.DeadLetters = &n.pending, &n.pending
		}
		for _, id := range j.Writes {
			if id != j.Queue {
				n.addTo(&byID[id].DatasetStatus, string(j.Name))
			}
		}
	}
}

func (c *letterCounts) refresh(ctx context.Context, s *server, jobs []api.LineageJob, byID map[string]*api.LineageDataset) {
	pace, due, listed := background.Pace{Least: lineageEveryLeast / 2, Most: 2 * time.Minute}, map[string]time.Time{}, map[string]bool{}
	for _, j := range jobs {
		name, queue := string(j.Name), byID[j.Queue]
		listed[name] = true
		if n, counted := c.known(name); queue != nil && !queue.Empty && queue.Unknown == "" && !n.holds(j.ID, queue.Updated, graphCountHolds) {
			due[name], pace.Urgent = queue.Updated, pace.Urgent || !counted
		}
	}
	c.mu.Lock()
	maps.DeleteFunc(c.byJob, func(name string, _ letterCount) bool { return !listed[name] })
	c.mu.Unlock()
	if len(due) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, countPatience)
	defer cancel()
	c.pacer.Run(ctx, pace, func() {
		_ = s.jobs.WhileLeading(context.Background(), func(leading context.Context) error { // each count has its own error
			for name, changed := range due {
				ctx, cancel := context.WithTimeout(leading, countWithin)
				c.read(ctx, s, name, changed)
				cancel()
			}
			return nil
		})
	})
}
