package daemon

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/examples/retail/load"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A Status shows the jobs of a weir dev.
type Status struct {
	// Adapt, if it is set, rewrites the failure of a job before it is shown.
	Adapt func(job, message string) string

	*cli.Progress
	Out  io.Writer                 // where it tells
	told map[dataflow.JobID]string // why each job last started again, or what it waits for

	// The last result of Jobs.
	jobs     []jobmanager.Info
	read     time.Time
	revision uint64
}

// NewStatus returns a Status that writes to out.
func NewStatus(out io.Writer) *Status {
	return &Status{Progress: cli.NewProgress(out, 5*time.Second), Out: out, told: map[dataflow.JobID]string{}}
}

// Jobs returns the jobs of a job manager. While all are idle or have ended, they may be as they were 10 seconds ago.
func (s *Status) Jobs(m *jobmanager.Manager) []jobmanager.Info {
	active := slices.ContainsFunc(s.jobs, func(i jobmanager.Info) bool { return !i.Idle() && !i.Phase.Terminal() })
	if revision := m.Revision(); active || revision != s.revision || time.Since(s.read) >= 10*time.Second {
		s.jobs, s.read, s.revision = m.Jobs(), time.Now(), revision
	}
	return s.jobs
}

// ShowJobs reports each new failure once, and updates the status line when it is due. feed may be nil.
func (s *Status) ShowJobs(started time.Time, infos []jobmanager.Info, feed *load.Feed) {
	now := time.Now()
	for _, i := range infos {
		if i.Phase == fsm.Restarting && i.Reason != "" && i.Reason != s.told[i.ID] {
			s.told[i.ID] = i.Reason
			s.tell(i.Pipeline, " failed and is restarting: "+i.Reason)
		}
		if i.Phase == fsm.Running && i.Trouble != "" && i.Trouble != s.told[i.ID] {
			s.told[i.ID] = i.Trouble
			s.tell(i.Pipeline, ": "+i.Trouble)
		}
	}
	if !s.Due(now) {
		return
	}
	var parts []string
	if n := feed.Total(); n > 0 {
		parts = append(parts, fmt.Sprintf("loaded %s", cli.Short(n)))
	}
	for _, i := range infos {
		if !i.Phase.Terminal() {
			parts = append(parts, jobStatus(i))
		}
	}
	if len(parts) == 0 { // a log would fill with empty lines
		s.Wipe()
		return
	}
	s.Progress.Show(now, fmt.Sprintf("%4.0fs  %s", now.Sub(started).Seconds(), strings.Join(parts, "  |  ")))
}

func (s *Status) tell(job dataflow.Pipeline, message string) {
	if s.Adapt != nil {
		message = s.Adapt(string(job), message)
	}
	s.Linef("%s%s", job, message)
}

func jobStatus(i jobmanager.Info) string {
	rate := jobmanager.TotalsOf(&i).InRate
	text := fmt.Sprintf("%s %s/s", i.Pipeline, cli.Short(int64(rate)))
	if i.Watermark != dataflow.MinTime && i.Watermark != dataflow.MaxTime && i.Watermark != 0 {
		text += " wm " + time.UnixMicro(i.Watermark).UTC().Format("2006-01-02 15:04")
	}
	if n := len(i.Checkpoints); n > 0 {
		c := i.Checkpoints[n-1]
		if c.Duration == 0 && n > 1 {
			c = i.Checkpoints[n-2]
		}
		text += fmt.Sprintf(" cp %d %dms", c.Epoch, c.Duration.Milliseconds())
	}
	for _, result := range i.Sinks {
		if v, ok := strings.CutPrefix(result, "version "); ok {
			text += " v" + v
		}
	}
	if i.Idle() {
		text += " (idle)"
	}
	if i.Phase != "running" {
		text += " (" + string(i.Phase) + ")"
	}
	return text
}
