package web

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/browse"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deadletter"
	"github.com/weirstream/weir/node/status"
)

const (
	statusTimeout = time.Minute
	countWithin   = 20 * time.Second // for all dead-letter queues of a project
	countHolds    = time.Minute      // if the queue has not changed
)

// statusFields is what a viewer gets of a status.
var statusFields = fields{
	"problems": fields{"cause": masked, "datasets": datasetFields.filter}.showing("id", "kind", "project", "job", "dag", "summary", "help", "since").filter,
	"datasets": fields{"dataset": datasetFields.filter, "unknown": masked}.showing("state", "because", "jobs", "dags", "updated").filter,
}.showing("project", "environment", "commit", "applied", "at")

func (s *server) projectStatus(r *http.Request) (out api.ProjectStatus, err error) {
	if err := s.reads.enter(maxReads, "reads of tables and topics"); err != nil {
		return out, err
	}
	defer s.reads.leave()
	err = s.within(r, statusTimeout, func(ctx context.Context) error {
		p, err := s.cluster.Projects().Get(ctx, r.PathValue("project"))
		if err != nil {
			return err
		}
		if out, err = s.cluster.ProjectStatus(ctx, p); err != nil {
			return err
		}
		s.letters.count(ctx, s, p, out.Datasets, out.At)
		s.applyGrants(ctx, s.person(r), out.Datasets)
		return nil
	})
	return out, err
}

// applyGrants leaves out the figures of the tables that somebody may not read, or of all if the grants are not known.
func (s *server) applyGrants(ctx context.Context, who catalog.Person, rows []api.DatasetStatus) {
	if who.Admin {
		return
	}
	var lake *browse.Lake
	root, err := s.cluster.Lake()
	if err == nil {
		lake, err = browse.OpenLake(ctx, root, who)
	}
	for i, row := range rows {
		database, _, inLake := browse.SplitTable(row.Dataset.Name)
		if row.Dataset.Kind != api.TableDataset || !inLake {
			continue
		}
		denied := err
		if denied == nil {
			denied = lake.May(database, catalog.Select)
		}
		if denied != nil {
			rows[i] = api.DatasetStatus{Dataset: row.Dataset, State: row.State, Because: row.Because, Jobs: row.Jobs, DAGs: row.DAGs, Unknown: s.cluster.Secrets().Hide(denied.Error())}
		}
	}
}

// letterCounts remembers how many dead letters are pending, because counting them reads the whole queue.
type letterCounts struct {
	mu    sync.Mutex // held while queues are read, so that one is in memory at a time
	byJob map[string]letterCount
}

type letterCount struct {
	job     dataflow.JobID
	changed time.Time // the queue's DatasetStatus.Updated
	counted time.Time
	pending int64
}

// count adds the pending dead letters of each job of a project to the datasets that the job writes.
func (c *letterCounts) count(ctx context.Context, s *server, p *api.Project, rows []api.DatasetStatus, now time.Time) {
	ctx, cancel := context.WithTimeout(token.WithCaller(ctx, token.Caller{Role: token.Admin}), countWithin) // only counts are shown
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
		n, err := c.pending(ctx, s, r.Name, queue, now)
		for row := range outputs {
			if err == nil {
				status.Add(&row.DeadLetters, n)
			} else {
				row.Unknown = cmp.Or(row.Unknown, "the dead letters of "+r.Name+" cannot be counted: "+s.cluster.Secrets().Hide(err.Error()))
			}
		}
	}
}

func (c *letterCounts) pending(ctx context.Context, s *server, name string, queue *api.DatasetStatus, now time.Time) (int64, error) {
	if queue.Empty {
		return 0, nil
	}
	job, err := s.jobs.Job(name)
	if err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.byJob[name]
	if known.job == job.ID && !queue.Updated.IsZero() && known.changed.Equal(queue.Updated) && now.Sub(known.counted) < countHolds {
		return known.pending, nil
	}
	q, err := deadletter.OfJob(ctx, ownCluster{s: s, settings: job.Settings}, name, nil)
	if err != nil {
		return 0, err
	}
	q.MaxBytes = maxQueueBytes
	if err := q.Read(ctx); err != nil {
		return 0, err
	}
	if c.byJob == nil {
		c.byJob = map[string]letterCount{}
	}
	c.byJob[name] = letterCount{job.ID, queue.Updated, now, int64(len(q.Pending))}
	return int64(len(q.Pending)), nil
}
