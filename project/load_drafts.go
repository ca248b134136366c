package project

import (
	"os"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/pipeline"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// draftsAhead is how far a drafter looks into the queue. It bounds the work that a new table can make void.
const draftsAhead = 32

// A drafter compiles SQL jobs on all cores, ahead of their turn. The loader still takes them one by one, and a job is
// compiled again if one of its tables has changed meanwhile. So the project does not depend on the number of cores.
type drafter struct {
	*loader // whose tables do not change during take
	drafts  map[*Job]*draft
	mu      sync.Mutex // serializes the use of the lake, the cluster and the sampler
}

// A draft is the outcome of compiling a job.
type draft struct {
	tableFinder
	saw        map[api.Dataset]tableState
	from       jobfile.Options
	definition jobfile.Definition
	attached   []string // as in Job
	err        error
}

// A tableState is what other jobs contribute to the answer of a tableFinder.
type tableState struct {
	planned   *streaming.LakeTable
	written   bool
	unplanned *Job
	mirror    *mirror
}

func (l *loader) stateOf(d api.Dataset) tableState {
	planned, written := l.tables[d]
	return tableState{planned, written || l.isKnownByPattern(d), l.unplanned[d], l.mirrored[d]}
}

// Table implements streaming.Lake.
func (d *draft) Table(name string) (*streaming.LakeTable, error) {
	table := lineage.Table(name)
	d.saw[table] = d.stateOf(table)
	return d.tableFinder.Table(name)
}

// isCurrent reports whether compiling the job now would have the same outcome. d may be nil.
func (d *draft) isCurrent() bool {
	if d == nil {
		return false
	}
	for table, state := range d.saw {
		if d.stateOf(table) != state {
			return false
		}
	}
	return true
}

// take returns a current draft of the first job of a queue.
func (r *drafter) take(queue []*Job) *draft {
	first := queue[0]
	defer delete(r.drafts, first)
	if r.drafts[first].isCurrent() {
		return r.drafts[first]
	}
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for _, j := range queue[:min(len(queue), draftsAhead)] {
		if j == first || jobfile.RunsSQL(first.File) && jobfile.RunsSQL(j.File) && !r.drafts[j].isCurrent() {
			d := &draft{tableFinder: tableFinder{loader: r.loader}, saw: map[api.Dataset]tableState{}}
			r.drafts[j] = d
			g.Go(func() error {
				r.compile(j, d)
				return nil
			})
		}
	}
	_ = g.Wait() // each draft has its own error
	return r.drafts[first]
}

func (r *drafter) compile(j *Job, d *draft) {
	o := jobfile.Options{
		Params: r.Params, Tables: lockedLake{&r.mu, d}, Peers: r.peersOf(j), DeclaresIndexes: true,
		Files: func(files pipeline.Files) (streaming.FileSample, error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			return r.sampler(files)
		},
		ReadFile: func(path string) ([]byte, error) {
			d.attached = append(d.attached, path)
			return os.ReadFile(path)
		},
	}
	if r.options.Lake != nil {
		o.Existing = lockedLake{&r.mu, r.options.Lake}
	}
	d.from = o.In(r.functions)
	d.definition, d.err = jobfile.Compile(r.ctx, r.connectors, j.Path, j.text, d.from)
}

// A lockedLake is a streaming.FunctionLake that holds a lock while it asks another lake.
type lockedLake struct {
	mu   *sync.Mutex
	lake streaming.Lake
}

func (l lockedLake) Table(name string) (*streaming.LakeTable, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lake.Table(name)
}

func (l lockedLake) Function(name string) (*udf.Routine, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return streaming.FunctionOf(l.lake, name)
}
