package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/pprof"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
)

// This file takes pprof profiles of a running job on request. The task manager forwards the request to the job's worker
// process. If the job has none, it profiles its own process and marks the answer as shared with other jobs.
//
// A user is waiting and requests are not repeated, so each one is answered. The answer is an error if the job is not
// running or if the worker exits first.

// maxProfile is the size limit of a profile, in bytes. Heartbeats wait behind it on the way to the job manager.
const maxProfile = 8 << 20

// takeProfiles profiles this process.
func takeProfiles(ctx context.Context, m control.TakeProfiles) control.Diagnosis {
	answer := control.Diagnosis{To: m.To, ID: m.ID, Profiles: map[string][]byte{}}
	for _, kind := range m.Kinds {
		profile, err := takeProfile(ctx, kind, m.Duration)
		if err == nil && len(profile) > maxProfile {
			err = fmt.Errorf("the %s profile is larger than the limit of %d MiB", kind, maxProfile>>20)
		}
		if err != nil {
			answer.Error = err.Error()
			break
		}
		answer.Profiles[kind] = profile
	}
	return answer
}

func takeProfile(ctx context.Context, kind string, duration time.Duration) ([]byte, error) {
	var out bytes.Buffer
	var err error
	switch kind {
	case "cpu":
		if pprof.StartCPUProfile(&out) != nil { // it fails only if a profile is already running
			return nil, errors.New("another CPU profile of the process is in progress: try again when it has ended")
		}
		if clock.Sleep(ctx, clock.Wall(), duration) != nil {
			err = errEnded
		}
		pprof.StopCPUProfile()
	case "heap":
		runtime.GC() // the profile shows the heap as of the last collection
		err = pprof.Lookup(kind).WriteTo(&out, 0)
	case "goroutine":
		err = pprof.Lookup(kind).WriteTo(&out, 0)
	default:
		err = fmt.Errorf("the process has no profile of the kind %q", kind)
	}
	return out.Bytes(), err
}

var errEnded = errors.New("the job's process ended before the profile was complete")

// requestProfiles asks the process that runs a job for profiles. w.mu is held.
func (w *Workers) requestProfiles(m control.TakeProfiles) {
	refuse := func(why string) { w.opts.Up.Send(control.Diagnosis{To: m.To, ID: m.ID, Error: why}) }
	switch p := w.byJob[m.Job]; {
	case w.closed || !w.shares.has(m.Job) || p != nil && p.cmd == nil:
		go refuse("the job is not running there now: try again when it has started")
	case p == nil:
		w.wg.Go(func() {
			answer := takeProfiles(w.ctx, m)
			answer.Shared = true
			w.opts.Up.Send(answer)
		})
	default:
		p.profiling[m.ID] = context.AfterFunc(p.ctx, func() { refuse(errEnded.Error()) })
		p.out.Put(m)
	}
}

// handleProfileAnswer cancels the error that would be sent for this request when the worker exits.
func (w *Workers) handleProfileAnswer(p *worker, id int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	stop := p.profiling[id]
	if stop != nil {
		stop()
		delete(p.profiling, id)
	}
}
