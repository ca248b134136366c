package runner

import (
	"context"
	"time"

	"github.com/weirstream/weir/schedule/book"
)

// stop ends the process or the job of a task that was marked, which another leader may have started.
func (s *step) stop(x book.Stopping) {
	r, key, stopped := s.r, Key(x.Of, x.Again), book.Command{Stopped: &x}
	_, there := s.nodes[x.Node]
	switch {
	case x.Node == "":
		s.beside("job/"+key, func(ctx context.Context) { // under this name it cannot overtake the job's submission
			if r.opts.Jobs.Cancel(ctx, key); ctx.Err() != nil {
				return
			}
			if _, err := r.Do(stopped); err != nil {
				r.warnOnce("schedules wait for the log", key, err)
			}
		})
	case there:
		s.after = append(s.after, func() { r.opts.Tasks.Forget(x.Node, Process{Key: key}) })
		s.do = append(s.do, stopped)
	case r.lost(x.Node):
		s.do = append(s.do, stopped)
	default:
		s.next = min(s.next, time.Second)
	}
}
