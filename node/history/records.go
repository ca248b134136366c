package history

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/jobmanager"
)

// records adds the skips and the newest replay of a job.
func records(j *jobmanager.Info, add func(at time.Time, what, text string)) {
	by := func(user string) string {
		if user == "" {
			return ""
		}
		return ", by " + user
	}
	for _, s := range j.Skips {
		add(time.UnixMicro(s.At).UTC(), "skip requested", s.Skip.String()+by(s.By))
		switch {
		case s.Canceled:
			add(time.UnixMicro(s.Ended).UTC(), "skip canceled", s.Skip.String())
		case s.Ended != 0:
			add(time.UnixMicro(s.Ended).UTC(), "skip passed", s.Skip.String())
		}
	}
	switch r := j.Replay; {
	case r.Letters > 0:
		add(r.At, "replay", fmt.Sprintf("%d dead letters%s", r.Letters, by(r.By)))
	case r.Number > 0:
		add(r.At, "replay canceled", fmt.Sprintf("replay %d%s", r.Number-1, by(r.By)))
	}
}
