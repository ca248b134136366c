package jobmanager

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/rounds"
)

// This file explains in a job's status why it waits for other jobs. Jobs whose materialized views share an input table
// checkpoint in rounds (diamonds.go), so a source may have to wait until an upstream job has committed.
//
// A wait for a job that is working normally is only a hint for `weir why`. A wait that will not end soon, such as one
// for a stopped job, becomes a Blocked condition that names that job. Each source has at most one such condition.

// WaitsForJob is in each sentence that names the job for which a source of a diamond waits.
const WaitsForJob = "waits because the job"

// A roundsStatus says how the other jobs of its diamonds affect a job.
type roundsStatus struct {
	blocked []Condition // one for each source whose inputs will not advance soon
	waits   []string    // for upstream jobs that are making progress
	notes   []string
}

func (s *diamonds) status(j *fsm.Job) (out roundsStatus) {
	if j.Phase != fsm.Running {
		return out
	}
	s.mu.Lock()
	status := s.board.Status(j.ID)
	s.mu.Unlock()
	for _, w := range status.Waits {
		input := s.m.machine.job(w.Job)
		if input == nil {
			continue
		}
		cause, blocks := s.causeOfWait(j, input, w)
		text := fmt.Sprintf("%s %q %s", WaitsForJob, input.Pipeline, cause)
		source := dataflow.OperatorID(w.Source)
		switch i := slices.IndexFunc(out.blocked, func(c Condition) bool { return c.Operator == source }); {
		case !blocks:
			out.waits = append(out.waits, w.Source+" "+text)
		case i >= 0:
			out.blocked[i].Text += "; it also " + text
		default:
			since := time.UnixMicro(max(input.Changed, j.Changed)).UTC()
			out.blocked = append(out.blocked,
				Condition{Kind: Blocked, Operator: source, Since: since, Text: w.Source + ": " + text})
		}
	}
	n := len(out.blocked)
	if n > 0 {
		out.blocked[n-1].Text += "; a view with TBLPROPERTIES ('weir.consistency' = 'eventual') does not wait"
	}
	for _, in := range status.Final {
		input := s.m.machine.job(in.Job)
		if input != nil {
			out.notes = append(out.notes, fmt.Sprintf("%s may be older than the other inputs, because the job %q was "+
				"cancelled or drained: run that job with --fresh (its views then lose the rows whose input is gone)",
				in.Source, input.Pipeline))
		}
	}
	for _, view := range status.Uncovered {
		out.notes = append(out.notes, fmt.Sprintf("the view %s may mix versions of its inputs, because their jobs read "+
			"each other's views: move the views of that cycle into one job, or each into its own", view))
	}
	return out
}

const (
	inputStopped  = "is not running: run that job"
	inputOnDemand = "checkpoints only on demand: run weir checkpoint "
)

// AwaitsUser reports whether a condition says that a source waits for a job which only a user can advance.
func AwaitsUser(c Condition) bool {
	return c.Kind == Blocked && (strings.Contains(c.Text, inputStopped) || strings.Contains(c.Text, inputOnDemand))
}

// causeOfWait says why an input has not finished a round, and whether that blocks its reader for long.
func (s *diamonds) causeOfWait(reader, input *fsm.Job, w rounds.Input) (cause string, blocks bool) {
	long := s.m.opts.Clock.Now().Sub(time.UnixMicro(max(input.Changed, s.leaderSince.UnixMicro()))) >= job.StallAfter
	switch {
	case isFinal(input):
		return "has ended, and the job manager has yet to read its views", long
	case input.Phase.Terminal(), input.Phase == fsm.Suspended:
		return inputStopped, true
	case input.Phase == fsm.Created:
		return "is queued", long
	case input.Phase != fsm.Running:
		return "is " + string(input.Phase), long || input.Phase == fsm.Restarting && !input.Planned
	case onDemand(input):
		return inputOnDemand + string(input.Pipeline), !onDemand(reader)
	case !w.Published:
		return "is still building its views", long
	}
	return "has yet to commit the same versions of the tables that they share", false
}

func onDemand(j *fsm.Job) bool { return j.Options.Checkpoint.Interval < 0 }
