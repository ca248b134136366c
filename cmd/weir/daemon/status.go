package daemon

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/stream/spi"
)

// A Status reports the changes and the errors of the jobs and DAGs of a server.
type Status struct {
	// Adapt, if it is set, rewrites the failure of a job before it is shown.
	Adapt func(job, message string) string
	// QuietStarts leaves out the jobs that start without trouble, because an apply reports them.
	QuietStarts bool

	*cli.Progress
	Out  io.Writer // where it tells
	told map[dataflow.Pipeline]report

	runsEnded   int // book.State.Ends at the last look
	failingDAGs map[string]bool

	// The last result of Jobs.
	jobs     []jobmanager.Info
	read     time.Time
	revision uint64
}

// A report is what a Status has last said of a pipeline.
type report struct {
	job     dataflow.JobID
	text    string
	failing bool
	epoch   dataflow.Epoch // the newest at the last time that the text held

	rejected   int64     // the count of bad records
	rejectedAt time.Time // when that was reported
}

// NewStatus returns a Status that writes to out.
func NewStatus(out io.Writer) *Status {
	return &Status{
		Progress: cli.NewProgress(out, 5*time.Second), Out: out,
		told: map[dataflow.Pipeline]report{}, failingDAGs: map[string]bool{},
	}
}

// Jobs returns the jobs of a job manager. While all are idle or have ended, they may be as they were 10 seconds ago.
func (s *Status) Jobs(m *jobmanager.Manager) []jobmanager.Info {
	active := slices.ContainsFunc(s.jobs, func(i jobmanager.Info) bool { return !i.Idle() && !i.Phase.Terminal() })
	if revision := m.Revision(); active || revision != s.revision || time.Since(s.read) >= 10*time.Second {
		s.jobs, s.read, s.revision = m.Jobs(), time.Now(), revision
	}
	return s.jobs
}

// ShowChanges prints a line for each job that has started, ended, failed, recovered or rejected records. infos has the
// oldest job first. Jobs that had ended or were suspended before started are left out.
func (s *Status) ShowChanges(started time.Time, infos []jobmanager.Info) {
	newest := map[dataflow.Pipeline]dataflow.JobID{}
	for _, i := range infos {
		newest[i.Pipeline] = i.ID
	}
	maps.DeleteFunc(s.told, func(p dataflow.Pipeline, r report) bool { return newest[p] != r.job })
	for _, i := range infos {
		isOld := (i.Phase.Terminal() || i.Phase == fsm.Suspended) && i.Changed.Before(started)
		if isOld || newest[i.Pipeline] != i.ID {
			continue
		}
		last := s.told[i.Pipeline]
		now := last.next(&i)
		isStart := last.text == "" && i.Phase == fsm.Running && !now.failing
		if now.text != last.text && (!isStart || !s.QuietStarts) {
			s.tell(i.Pipeline, now.text)
		}
		s.showRejected(&i, &now)
		s.told[i.Pipeline] = now
	}
}

// showRejected reports the first bad records of a job at once. It reports more of them when their count has doubled,
// after a minute, or when the job ends.
func (s *Status) showRejected(i *jobmanager.Info, r *report) {
	var n int64
	for _, o := range i.Operators {
		n += o.Counts[spi.RejectedRecords]
	}
	r.rejected = min(r.rejected, n) // a restart resets the counts
	isDue := n >= 2*r.rejected || time.Since(r.rejectedAt) >= time.Minute || i.Phase.Terminal()
	if n == r.rejected || !isDue {
		return
	}
	r.job, r.rejected, r.rejectedAt = i.ID, n, time.Now()
	command := "log"
	if slices.ContainsFunc(i.Plan.Graph.Operators, func(op dataflow.Operator) bool { return model.IsQueue(&op) }) {
		command = "errors list"
	}
	s.Linef("%s has rejected bad records (%d so far): see weir %s %[1]s", i.Pipeline, n, command)
}

// ShowRuns prints a line for each run of a DAG that has failed since started, and for the first success after that.
// look is book.Book.Look.
func (s *Status) ShowRuns(started time.Time, look func(func(*book.State))) {
	var lines []string // printed later, because a slow terminal must not hold the book's lock
	look(func(state *book.State) {
		if state.Ends == s.runsEnded {
			return
		}
		ended := slices.DeleteFunc(slices.Collect(maps.Values(state.Runs)), func(r *book.Run) bool {
			return r.Order <= s.runsEnded || r.Ended < started.UnixMicro()
		})
		slices.SortFunc(ended, func(a, b *book.Run) int { return a.Order - b.Order })
		s.runsEnded = state.Ends
		for _, r := range ended {
			if r.Phase == book.Failed {
				s.failingDAGs[r.DAG] = true
				lines = append(lines, describeFailure(r))
			} else if r.Phase == book.Succeeded && s.failingDAGs[r.DAG] {
				delete(s.failingDAGs, r.DAG)
				lines = append(lines, fmt.Sprintf("run %s of DAG %s succeeded", r.ID, r.DAG))
			}
		}
	})
	for _, line := range lines {
		s.Linef("%s", line)
	}
}

func describeFailure(r *book.Run) string {
	text := fmt.Sprintf("run %s of DAG %s failed", r.ID, r.DAG)
	reason, command := r.Reason, fmt.Sprintf("runs %s %s", r.DAG, r.ID)
	for _, name := range slices.Sorted(maps.Keys(r.Tasks)) {
		if t := r.Tasks[name]; t.Phase == book.Failed {
			text += " in task " + name
			reason, command = t.Reason, fmt.Sprintf("logs %s %s %s", r.DAG, r.ID, name)
			break
		}
	}
	if first, _, _ := strings.Cut(reason, "\n"); first != "" {
		text += ": " + first
	}
	return text + " (see weir dag " + command + ")"
}

// slowStart is how long a job may wait for its start before that is reported.
const slowStart = 10 * time.Second

// next returns what is to be said of a job now. That is r itself while the job is between two states.
func (r report) next(i *jobmanager.Info) report {
	now := report{job: i.ID, rejected: r.rejected, rejectedAt: r.rejectedAt}
	if n := len(i.Epochs); n > 0 {
		now.epoch = i.Epochs[n-1].Epoch
	}
	switch {
	case i.Phase == fsm.Restarting && i.Reason != "":
		now.text, now.failing = " failed and is restarting: "+i.Reason, true
	case i.Phase == fsm.Running && i.Trouble != "":
		now.text, now.failing = ": "+i.Trouble, true
	case i.Phase == fsm.Running && r.failing && now.epoch == r.epoch && !i.Idle():
		return r // a job in a restart loop also runs for a moment
	case i.Phase == fsm.Failed:
		now.text = " has failed: " + i.Reason
	case i.Phase == fsm.Running, i.Phase == fsm.Suspended, i.Phase.Terminal():
		now.text = " is " + string(i.Phase)
	case i.Phase == fsm.Created && time.Since(i.Changed) > slowStart:
		now.text = " has not started yet: see weir why " + string(i.Pipeline)
	default:
		return r
	}
	return now
}

// ShowProgress shows how much the jobs have read, for a user who waits for their end.
func (s *Status) ShowProgress(started time.Time, infos []jobmanager.Info) {
	var rows int64
	for _, i := range infos {
		rows += jobmanager.TotalsOf(&i).In
	}
	if rows > 0 {
		s.Show(time.Now(), fmt.Sprintf("%4.0fs  %s rows read", time.Since(started).Seconds(), cli.Short(rows)))
	}
}

func (s *Status) tell(job dataflow.Pipeline, message string) {
	if s.Adapt != nil {
		message = s.Adapt(string(job), message)
	}
	s.Linef("%s%s", job, message)
}
