package driver

import (
	"cmp"
	"errors"
)

func checkRepeat(options map[string]string) error {
	if options["repeat"] != "" && (options["watch_interval"] != "" || cmp.Or(options["after"], afterKeep) != afterKeep || options["content"] == wholeFormat) {
		return errors.New("repeat reads the records of the same files again: leave watch, after and as out")
	}
	return nil
}

// forgetFinished drops the files that were handed out completely, so that a listing takes them for new ones.
func (r *reader) forgetFinished() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for path, s := range r.known {
		if s.done && !s.queued {
			s.gone = true
			delete(r.known, path)
			r.claims.Drop(s.id)
		}
	}
}
