package apply

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
)

// A Watcher is told of the progress of an apply, on the goroutine that watches it. Say and Show may be nil.
type Watcher struct {
	Ended func(api.StepResult) // once for each step
	Say   func(format string, args ...any)
	Show  func(now time.Time, doing string)
}

// watchEvery is the time between two looks at an apply.
const watchEvery = 50 * time.Millisecond

// Run carries out a request in this process, and watches that. It first stores the record, if the request has one.
func (w Watcher) Run(ctx context.Context, r *api.ApplyRequest, o Options) (api.ApplyProgress, error) {
	first, cluster := r.Record, &clusterWatch{client: o.Client, say: w.say}
	if first.Name != "" {
		cluster.begin(ctx)
		err := cluster.retry(ctx, func() error {
			stored, err := o.Client.PutProject(ctx, r.Record)
			first.Revision = stored.Revision
			return err
		})
		if err != nil {
			return api.ApplyProgress{}, err
		}
	}
	a, result := New(r, first, Journal{}, o), make(chan api.ApplyProgress, 1)
	go func() { result <- a.Run(ctx) }()
	return w.watch(context.WithoutCancel(ctx), func() (api.ApplyProgress, error) { // the runner ends with ctx
		select {
		case p := <-result:
			return p, nil
		default:
			return a.Progress(), nil
		}
	})
}

// ErrStillRunning says that only the watch of an apply has ended.
var ErrStillRunning = errors.New("the cluster goes on with the apply: weir status shows how far it is, " +
	"and weir apply --cancel ends it")

// HandOver lets the leader carry out a request, and watches that. upload gives the request its packs. An upload is lost
// with its leader, so that is called before each try.
func (w Watcher) HandOver(
	ctx context.Context, cluster *api.Client, r *api.ApplyRequest, upload func() error,
) (p api.ApplyProgress, err error) {
	err = w.acrossLeaders(ctx, cluster, func() error {
		if err := upload(); err != nil {
			return err
		}
		return cluster.StartApply(ctx, *r)
	})
	if err != nil {
		return p, err
	}
	p, err = w.watch(ctx, func() (p api.ApplyProgress, err error) {
		err = w.acrossLeaders(ctx, cluster, func() (err error) {
			p, err = cluster.ApplyProgress(ctx, r.Record.Name, r.ID)
			return err
		})
		return p, err
	})
	switch {
	case ctx.Err() != nil && err != nil:
		err = ErrStillRunning
	case isLeaderless(err):
		err = errors.Join(err, ErrStillRunning)
	}
	return p, err
}

// acrossLeaders repeats a request until there is a leader, for at most Patience.
func (w Watcher) acrossLeaders(ctx context.Context, cluster *api.Client, send func() error) error {
	var verdict error
	_ = (&clusterWatch{client: cluster, say: w.say}).retry(ctx, func() error { // its error is the last verdict
		verdict = send()
		if isLeaderless(verdict) {
			return verdict
		}
		return nil
	})
	return verdict
}

func (w Watcher) say(format string, args ...any) {
	if w.Say != nil {
		w.Say(format, args...)
	}
}

// watch tells of each step and each note once, until the apply has ended.
func (w Watcher) watch(ctx context.Context, look func() (api.ApplyProgress, error)) (api.ApplyProgress, error) {
	told, said := map[int]bool{}, map[api.ApplyNote]bool{}
	for {
		p, err := look()
		if err != nil {
			return p, err
		}
		for i := range len(p.Ended) + 1 {
			for _, note := range p.Notes {
				if note.Ended == i && !said[note] {
					said[note] = true
					w.say("%s", note.Text)
				}
			}
			if i < len(p.Ended) && !told[p.Ended[i].Step] {
				told[p.Ended[i].Step] = true
				w.Ended(p.Ended[i])
			}
		}
		if p.State != api.Applying {
			return p, nil
		}
		if p.Doing != "" && w.Show != nil {
			w.Show(clock.Wall().Now(), p.Doing)
		}
		if err := clock.Sleep(ctx, clock.Wall(), watchEvery); err != nil {
			return p, err
		}
	}
}
