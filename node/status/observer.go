package status

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
)

// ObserverOptions configures an Observer. All fields are required.
type ObserverOptions struct {
	Jobs *jobmanager.Manager
	Book *book.Book
	Lake string
	// Kafka connects to the brokers of a connection, for a project with some settings.
	Kafka func(ctx context.Context, settings map[string]string, connection string) (*kgo.Client, error)
	Hide  func(string) string // takes secrets out of a text
	Clock clock.Clock

	Audits AuditSource
	// Unchecked returns what is not checked of a dataset. It answers from memory, and may be nil.
	Unchecked func(api.Dataset) []string
}

// An AuditSource returns the last audit of each view of a project.
type AuditSource func(context.Context, *api.Project) map[api.Dataset]*api.ViewAudit

// An Observer collects Facts. It remembers what it has read, and reads only what is new.
type Observer struct {
	opts ObserverOptions

	tables sync.Map // of tableMark by api.Dataset
	topics sync.Map // of topicMark by topicKey
	final  sync.Map // of bool by the name of a forgotten job: whether it had read all its input

	mu       sync.Mutex
	failures map[failure]bool // those seen within failureWindow; guarded by mu
	sources  []FindingSource  // guarded by mu
}

type failure struct {
	job dataflow.JobID
	at  time.Time
}

// NewObserver returns an Observer.
func NewObserver(o ObserverOptions) *Observer {
	return &Observer{opts: o, failures: map[failure]bool{}}
}

// Facts returns how the jobs and the DAGs of some projects stand. It leaves Data to Freshness.
func (o *Observer) Facts(ctx context.Context, projects []*api.Project) Facts {
	f := Facts{Now: o.opts.Clock.Now().UTC(), Jobs: map[string]Job{}, DAGs: map[string]DAG{}}
	if len(projects) == 0 {
		return f
	}
	f.Audits = map[api.Dataset]*api.ViewAudit{}
	for _, p := range projects { // before the findings, which a new leader knows only once it has read these
		maps.Copy(f.Audits, o.opts.Audits(ctx, p))
	}
	f.Findings, f.Unchecked = o.Findings(projects), o.opts.Unchecked
	jobs := o.opts.Jobs.Jobs()
	seen := o.countFailures(jobs, f.Now)
	for _, j := range jobs {
		f.Jobs[string(j.Pipeline)] = Job{j, seen[j.ID]}
		o.final.Delete(string(j.Pipeline))
	}
	for _, p := range projects {
		for _, r := range p.Resources {
			if _, known := f.Jobs[r.Name]; r.Kind == api.JobResource && !known {
				o.recallFinished(ctx, r.Name, f.Jobs)
			}
			if r.Kind == api.DAGResource {
				o.opts.Book.Look(func(s *book.State) { copyDAG(s, r.Name, f.DAGs) })
			}
		}
	}
	return f
}

func (o *Observer) countFailures(jobs []jobmanager.Info, now time.Time) map[dataflow.JobID]int {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, j := range jobs {
		for _, f := range j.Failures {
			o.failures[failure{j.ID, f.Last}] = true
		}
	}
	maps.DeleteFunc(o.failures, func(f failure, _ bool) bool { return now.Sub(f.at) >= failureWindow })
	counts := map[dataflow.JobID]int{}
	for f := range o.failures {
		counts[f.job]++
	}
	return counts
}

// recallFinished adds a job that has read all its input. The cluster forgets old jobs, but not their last checkpoints.
func (o *Observer) recallFinished(ctx context.Context, name string, jobs map[string]Job) {
	final, known := o.final.Load(name)
	if !known {
		last, err := o.opts.Jobs.Source(ctx, dataflow.Pipeline(name), 0)
		if err != nil {
			return
		}
		final = last.Manifest.Kind == checkpoint.Final
		o.final.Store(name, final)
	}
	if final.(bool) {
		jobs[name] = Job{JobInfo: api.JobInfo{Phase: fsm.Finished, Epochs: []fsm.EpochRecord{{Ref: checkpoint.Ref{Kind: checkpoint.Final}}}}}
	}
}

func copyDAG(s *book.State, name string, dags map[string]DAG) {
	if s.DAGs[name] == nil {
		return
	}
	d := DAG{Paused: s.DAGs[name].Paused}
	for _, r := range s.Of(name) {
		run := Run{ID: r.ID, Phase: r.Phase, Tasks: map[string]Task{}}
		if r.Ended != 0 {
			run.Ended = time.UnixMicro(r.Ended).UTC()
		}
		for task, t := range r.Tasks {
			run.Tasks[task] = Task{t.Phase, t.Reason, len(t.Tries) > 0}
		}
		d.Runs = append(d.Runs, run)
	}
	dags[name] = d
}
