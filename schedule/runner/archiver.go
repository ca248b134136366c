package runner

import (
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
)

// The Raft state keeps a few ended runs of each DAG, so that overviews need not read the store.
const (
	recentRuns   = 20     // of each DAG, those of the newest intervals
	recentOfAll  = 20_000 // fewer of each DAG if there are very many DAGs
	justEnded    = time.Minute
	justEndedMax = 100 // runs of a DAG, beyond which those that have just ended are archived too

	archiveEvery = 5 * time.Second
	archiveBatch = 200
	expireEvery  = time.Minute
)

// archiveLoop moves ended runs from the state to the history, and expires the history. While the store
// is unavailable, runs stay in the state.
func (r *Runner) archiveLoop() {
	expired := r.opts.Clock.Monotonic()
	for clock.Sleep(r.ctx, r.opts.Clock, archiveEvery) == nil {
		moved, err := r.archiveSome()
		for err == nil && moved == archiveBatch {
			moved, err = r.archiveSome()
		}
		if now := r.opts.Clock.Monotonic(); err == nil && now-expired >= expireEvery {
			expired = now
			err = r.opts.Archive.Expire(r.ctx, r.opts.Clock.Now(), r.opts.Book)
		}
		if err != nil {
			r.warnOnce("the run history cannot be updated", "history", err)
		}
	}
}

// archiveSome archives one batch of runs, and returns its size.
func (r *Runner) archiveSome() (int, error) {
	var copies []archive.Copy
	var forget []book.Command
	r.opts.Book.Look(func(b *book.State) {
		if !b.Upgraded() {
			return
		}
		now := r.opts.Clock.Now()
		for name := range b.DAGs {
			for _, run := range toArchive(b, name, now, r.opts.Archive.Age()) {
				if len(copies) == archiveBatch {
					return
				}
				v := Values(b, run)
				copies = append(copies, archive.CopyOf(b, run, v.Day()))
				forget = append(forget, book.Command{Archived: &book.Archived{Run: run.Key(), Order: run.Order}})
			}
		}
	})
	if len(copies) == 0 {
		return 0, nil
	}
	if err := r.opts.Archive.Add(r.ctx, copies); err != nil {
		return 0, err
	}
	_, err := r.append(forget) // a run that was cleared meanwhile refuses, and is archived when it ends again
	return len(copies), err
}

// toArchive returns the runs of a DAG that should leave the state. Its newest ended run always stays, because
// the next may depend on it however much later that is. So does the run that an open alert is about.
func toArchive(b *book.State, dag string, now time.Time, keep time.Duration) (old []*book.Run) {
	all, rank := b.Of(dag), 0
	recent := max(1, min(recentRuns, recentOfAll/len(b.DAGs)))
	for _, run := range all {
		if !run.Phase.Over() {
			continue
		}
		rank++
		age := now.Sub(time.UnixMicro(run.Ended))
		surplus := rank > recent && (age > justEnded || rank > justEndedMax)
		if (surplus || rank > 1 && age > keep) && run.ID != b.DAGs[dag].Incident && run.PendingCallback() == nil {
			old = append(old, run)
		}
	}
	return old
}
