package trends

import (
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
)

// maxPipelines bounds the memory: a pipeline that runs all day takes about 60 KiB.
const maxPipelines = 2000

// Options configures a Recorder. All fields are required.
type Options struct {
	Objects objstore.Store
	// Cluster returns the id of the cluster, or "" while it has none.
	Cluster func() string
	Leads   func() error // fails if another job manager may lead by now
	Clock   clock.Clock
	Log     *slog.Logger
}

// A Recorder has the trends of a cluster, for one term of a leader.
type Recorder struct {
	opts Options

	storing sync.Mutex // held by Save, before mu
	loaded  string     // the cluster whose objects have been read; guarded by storing
	expired int64      // when old objects were last deleted; likewise

	mu        sync.Mutex // guards all below; it is not held during I/O
	pipelines map[dataflow.Pipeline]*pipeline
	counters  map[dataflow.JobID]*counters
	unsaved   map[span]bool // true if it is to be written before it is over
}

// A pipeline has a series of each resolution. The coarse one has summaries of the fine one.
type pipeline [len(resolutions)]series

// A span is the time of one object.
type span struct {
	resolution int
	start      int64
}

// New returns a Recorder. It reads nothing before Save.
func New(o Options) *Recorder {
	return &Recorder{opts: o, pipelines: map[dataflow.Pipeline]*pipeline{}, unsaved: map[span]bool{}}
}

// Sample adds a point for each job that has not ended, and forgets the points that are too old.
func (r *Recorder) Sample(jobs []jobmanager.Info) {
	now := r.opts.Clock.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	all := map[dataflow.JobID]*counters{}
	for i := range jobs {
		if j := &jobs[i]; !j.Phase.Terminal() && !api.IsReplay(j.Pipeline) {
			p, next := sample(j, r.counters[j.ID], now)
			p.At = now.Round(Interval).Unix()
			r.add(j.Pipeline, p, j.Idle() && p.Figures[RowsIn] == 0 && p.Figures[Restarts] == 0)
			all[j.ID] = &next
		}
	}
	r.counters = all
	r.trim(now.Unix())
}

// Add adds points of a pipeline. Of those within one Interval, the last counts.
func (r *Recorder) Add(name dataflow.Pipeline, points ...Point) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range points {
		r.add(name, p, false)
	}
}

func (r *Recorder) add(name dataflow.Pipeline, p Point, idle bool) {
	p.At = floor(p.At, resolutions[fine].step)
	r.put(name, fine, p)
	s := span{fine, floor(p.At, resolutions[fine].span)}
	r.unsaved[s] = r.unsaved[s] || !idle
	r.summarize(name, p.At)
}

func (r *Recorder) put(name dataflow.Pipeline, resolution int, p Point) {
	if r.pipelines[name] == nil {
		r.pipelines[name] = new(pipeline)
	}
	r.pipelines[name][resolution] = r.pipelines[name][resolution].with(p)
}

// summarize computes the coarse point that covers a time.
func (r *Recorder) summarize(name dataflow.Pipeline, at int64) {
	step := resolutions[coarse].step
	at = floor(at, step)
	r.put(name, coarse, r.pipelines[name][fine].within(at, step).summary(at))
	r.unsaved[span{coarse, floor(at, resolutions[coarse].span)}] = false
}

func (r *Recorder) trim(now int64) {
	for name, p := range r.pipelines {
		for i, res := range resolutions {
			if first, _ := p[i].search(res.oldest(now)); first > 0 {
				p[i] = slices.Clone(p[i][first:])
			}
		}
		if len(p[coarse]) == 0 {
			delete(r.pipelines, name)
		}
	}
	maps.DeleteFunc(r.unsaved, func(s span, _ bool) bool { return s.start < resolutions[s.resolution].oldest(now) })
	if over := len(r.pipelines) - maxPipelines; over > 0 {
		newest := func(name dataflow.Pipeline) int64 { s := r.pipelines[name][coarse]; return s[len(s)-1].At }
		names := slices.SortedFunc(maps.Keys(r.pipelines), func(a, b dataflow.Pipeline) int { return int(newest(a) - newest(b)) })
		for _, name := range names[:over] {
			delete(r.pipelines, name)
		}
	}
}

// Of returns the trends of a job's pipeline for some time up to now. If the job runs and has no point for now, as when it
// has just started, its current figures are the last point.
func (r *Recorder) Of(j *jobmanager.Info, length time.Duration) api.Trends {
	now, resolution := r.opts.Clock.Now(), fine
	if int64(length.Seconds()) > resolutions[fine].kept {
		resolution = coarse
	}
	step := resolutions[resolution].step
	last := floor(now.Unix(), step)
	first := last - floor(int64(length.Seconds()), step) + step
	var points series
	r.mu.Lock()
	if p := r.pipelines[j.Pipeline]; p != nil {
		points = slices.Clone(p[resolution].within(first, last+step-first))
	}
	r.mu.Unlock()
	if i, found := points.search(last); !j.Phase.Terminal() && (!found || !known(points[i].Figures[RowsIn])) {
		current, _ := sample(j, nil, now)
		if current.At = last; found {
			current.Figures[Restarts] = points[i].Figures[Restarts]
		}
		points = points.with(current)
	}

	t := api.Trends{Step: int(step)}
	for at := first; at <= last; at += step {
		t.Times = append(t.Times, at)
	}
	for figure, to := range [figures]*[]*float64{
		RowsIn: &t.RowsIn, RowsOut: &t.RowsOut, Lag: &t.Lag, WatermarkLag: &t.WatermarkLag, Load: &t.Load,
		Backpressured: &t.Backpressured, StateBytes: &t.StateBytes, Checkpoint: &t.Checkpoint, Restarts: &t.Restarts,
	} {
		*to = make([]*float64, len(t.Times))
		for _, p := range points {
			if v := p.Figures[figure]; known(v) {
				(*to)[(p.At-first)/step] = new(shortest(v))
			}
		}
	}
	return t
}

// shortest returns the number with the fewest digits that is v as a float32: 0.1, and not 0.10000000149.
func shortest(v float32) float64 {
	wide, _ := strconv.ParseFloat(strconv.FormatFloat(float64(v), 'g', -1, 32), 64) // it is a number
	return wide
}
