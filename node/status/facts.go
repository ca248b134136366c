// Package status finds out what is broken in a project and what is stale because of it, and sends the alerts of its
// rules. docs/guides/watch.md is the manual.
//
// An Observer collects Facts. Pure functions decide from them: Decide makes a status, and watched.judge says whether an
// alert rule fires. An Alerter turns changes of those verdicts into alerts.
//
// Concurrency: an Observer may be used from any goroutine, and an Alerter from one. Durability: an Alerter keeps its
// incidents in the checkpoint store, as docs/internals/format/project.md describes.
//
// # Thresholds of problems
//
// These kinds of api.ProblemKind have thresholds:
//
//   - job_restarting becomes a loop after 3 failures in 10 minutes. A loop ends after 2 minutes without a failure.
//   - job_blocked begins when a job has waited a minute to be deployed, when its commits fail, or when a source, a
//     lookup or a request step has had no successful request for 5 seconds after a failure.
//   - behind begins when a source has had a lag for a minute, or one of 1,000 records for 10 seconds, and has more left
//     than it read in that time.
//   - records_rejected begins when an operator has rejected 10 records in a row, or its first 3. It ends when the
//     operator accepts more than one record in 20, or the job is upgraded.
//   - retractions_dropped lasts until the result is rebuilt, because checkpoints keep the count.
//
// For files, 1,000 bytes of lag count as one record. behind raises an alert after a minute, and job_blocked after 30
// seconds. The incident of a failing job ends when it has run for 5 minutes without a failure.
package status

import (
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/schedule/book"
)

// Facts are what a cluster knows at one time of the resources of its projects.
type Facts struct {
	Now  time.Time
	Jobs map[string]Job // the newest of each pipeline
	DAGs map[string]DAG
	// Data has tables and topics, as far as they were looked at.
	Data map[api.Dataset]Freshness
	// Audits has the last audit of each view whose project has audits.
	Audits map[api.Dataset]*api.ViewAudit
	// Findings has what seems wrong with the data of each project, as a FindingSource returns it.
	Findings map[string][]api.Problem
	// Unchecked is that of ObserverOptions.
	Unchecked func(api.Dataset) []string
}

// A Job is the newest job of a pipeline.
type Job struct {
	api.JobInfo
	SeenFailures int // how many different failures the leader has seen within failureWindow
}

// When a job counts as restarting again and again, as blocked, and as recovered.
const (
	loopFailures  = 3
	failureWindow = 10 * time.Minute
	LoopOver      = 2 * time.Minute // without a failure; twice the longest default delay before a restart
	startWithin   = time.Minute
	StableAfter   = 5 * time.Minute // of running without a failure, after which an incident ends
)

// hasReadAll reports whether a job has finished because its input has ended.
func (j *Job) hasReadAll() bool {
	return j.Phase == fsm.Finished && len(j.Epochs) > 0 && j.Epochs[len(j.Epochs)-1].Kind == checkpoint.Final
}

func (j *Job) lastFailure() (at time.Time, reason string) {
	if n := len(j.Failures); n > 0 {
		return j.Failures[n-1].Last, j.Failures[n-1].Reason
	}
	return at, ""
}

// recentFailures returns how often the job's present version has failed within failureWindow, at least. The job's own
// record has only the first and the last time of failures with one reason.
func (j *Job) recentFailures(now time.Time) (n int) {
	for _, f := range j.Failures {
		if now.Sub(f.Since) < failureWindow {
			n += f.Times
		} else if now.Sub(f.Last) < failureWindow {
			n++
		}
	}
	return min(max(n, j.SeenFailures), j.Restarts+1)
}

// keepsRestarting reports whether a job is in a restart loop.
func (j *Job) keepsRestarting(now time.Time) bool {
	last, _ := j.lastFailure()
	return !j.Phase.Terminal() && j.recentFailures(now) >= loopFailures && (j.Phase != fsm.Running || now.Sub(last) < LoopOver)
}

// waits reports whether a job has been waiting for a time to be deployed.
func (j *Job) waits(now time.Time, atLeast time.Duration) bool {
	return (j.Phase == fsm.Created || j.Phase == fsm.Restarting || j.Phase == fsm.Suspended) && now.Sub(j.Changed) >= atLeast
}

// A DAG has the runs that the cluster has not archived.
type DAG struct {
	Paused bool
	Runs   []Run // that of the newest interval first
}

// A Run is one of a DAG.
type Run struct {
	ID    string
	Phase book.Phase
	Ended time.Time
	Tasks map[string]Task
}

// A Task is one of a run.
type Task struct {
	Phase  book.Phase
	Reason string
	Tried  bool // an attempt has ended
}

// A verdict says whether something is wrong. What is undecided neither opens an incident nor ends one.
type verdict int

const (
	undecided verdict = iota
	good
	bad
)

// lastRun returns the newest run that has succeeded or failed, or nil.
func (d DAG) lastRun() *Run {
	for i, r := range d.Runs {
		if r.Phase == book.Succeeded || r.Phase == book.Failed {
			return &d.Runs[i]
		}
	}
	return nil
}

// check returns the newest outcome of a data check, with its run.
func (d DAG) check(task string) (verdict, *Run) {
	for i, r := range d.Runs {
		switch t := r.Tasks[task]; {
		case t.Phase == book.Succeeded:
			return good, &d.Runs[i]
		case t.Phase == book.Failed:
			return bad, &d.Runs[i]
		case t.Tried && !t.Phase.Over(): // it is retried, or was cleared
			return undecided, nil
		}
	}
	return undecided, nil
}

// judgeAge says whether a dataset has had no new rows for a time, and since when. If nothing tells when an empty one
// was created, the time counts from the last apply.
func judgeAge(f Freshness, limit time.Duration, applied, now time.Time) (verdict, time.Time) {
	if !f.Read.IsZero() {
		now = f.Read
	}
	since := f.Updated
	if since.IsZero() && (f.Empty || f.Missing) {
		since = applied
	}
	switch {
	case f.Unknown != "" || since.IsZero():
		return undecided, since
	case now.Sub(since) > limit:
		return bad, since
	case f.Earlier || f.Empty || f.Missing:
		return undecided, since
	}
	return good, since
}

// Freshness says when the rows of a dataset last changed.
type Freshness = browse.Freshness
