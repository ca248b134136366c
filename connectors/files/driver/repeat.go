package driver

import (
	"cmp"
	"errors"
	"time"
)

func checkRepeat(options map[string]string) error {
	if options["repeat"] != "" && (options["watch_interval"] != "" || cmp.Or(options["after"], afterKeep) != afterKeep || options["content"] == wholeFormat) {
		return errors.New("repeat reads the records of the same files again: leave watch, after and as out")
	}
	return nil
}

// firstPause returns the time until the first listing after the start. A restored source that repeats waits only for the
// rest of its interval, or frequent restarts would keep it from reading.
func (r *reader) firstPause() time.Duration {
	if !r.repeats {
		return r.nextPause()
	}
	return r.watch - max(0, r.clock.Now().Sub(time.UnixMilli(r.lastPass)))
}

// forgetFinished drops the files that were handed out completely, so that a listing takes them for new ones.
func (r *reader) forgetFinished() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastPass = r.clock.Now().UnixMilli()
	for path, s := range r.known {
		if s.done && !s.queued {
			s.gone = true
			delete(r.known, path)
			r.claims.Drop(s.id)
		}
	}
}
