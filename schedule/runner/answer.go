package runner

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// maxAgain bounds the pause that a task may ask for, in seconds.
const maxAgain = 10 * 366 * 24 * 3600

// outcome makes of a process's end what the book is to have.
func (r *Runner) outcome(t *try, e Ended) book.End {
	sdk := t.process.Try != nil
	a, wrong := readAnswer(e.Answer)
	if wrong == nil {
		wrong = r.checkAnswer(t.of, &a, sdk)
	}
	out := book.End{Of: t.of, Phase: book.Failed}
	if wrong == nil && (sdk || a.Result != nil && r.keepsXComs(t.of)) {
		out.Result, out.Returned, out.Length = a.Result, a.Returned, a.Length
	}
	in := func(seconds float64) int64 {
		return r.opts.Clock.Now().Add(time.Duration(seconds * float64(time.Second))).UnixMicro()
	}
	switch {
	case a.Fail != "":
		out.Reason = a.Fail
	case e.Exit != 0 || e.Reason != "":
		out.Reason, out.Due = e.describe(), r.retryAt(t.of)
	case wrong != nil:
		out.Reason, out.Due = wrong.Error(), r.retryAt(t.of)
	case a.Retry != "" && a.RetryIn != nil:
		out.Reason, out.Due = a.Retry, in(*a.RetryIn)
	case a.Retry != "":
		out.Reason, out.Due = a.Retry, r.retryAt(t.of)
	case a.Again > 0 || a.Next != nil:
		out.Phase, out.Due, out.Next = book.Ready, in(a.Again), a.Next
	default:
		out.Phase, out.Events, out.Skips = book.Succeeded, a.Events, slices.Compact(slices.Sorted(slices.Values(a.SkipTasks)))
		out.Result, out.Follow, out.Chose = a.Result, a.Follow, a.Follow != nil
		if a.Skip {
			out.Phase, out.Events = book.Skipped, nil
		}
	}
	return out
}

// keepsXComs reports whether a task is from an Airflow file, where what it has pushed outlives its failure.
func (r *Runner) keepsXComs(of book.Of) (keeps bool) {
	r.opts.Book.Look(func(s *book.State) {
		run := s.Runs[of.Run]
		keeps = run != nil && s.Definitions[run.Definition].Airflow
	})
	return keeps
}

// describe says why a process failed.
func (e Ended) describe() string {
	switch {
	case e.Exit <= 0:
		return e.Reason
	case e.Reason == "":
		return fmt.Sprintf("exit code %d", e.Exit)
	}
	return fmt.Sprintf("exit code %d: %s", e.Exit, e.Reason)
}

// checkAnswer refuses what a process may not answer, depending on whether the Airflow package ran it.
func (r *Runner) checkAnswer(of book.Of, a *schedule.Answer, sdk bool) error {
	switch {
	case !sdk && (a.Retry != "" || a.RetryIn != nil || a.Returned || a.Length != nil || a.SkipTasks != nil || a.Next != nil || a.Events != nil):
		return errors.New("what it wrote to $WEIR_ANSWER is no answer: write an object with only result, follow, skip, fail or again_in_s")
	case of.Task == book.CallbackTask && (a.Again > 0 || a.Next != nil):
		return errors.New("a callback cannot be deferred or rescheduled")
	case a.RetryIn != nil && (*a.RetryIn < 0 || *a.RetryIn > maxAgain):
		return fmt.Errorf("it asks for a retry in %g seconds: want up to ten years", *a.RetryIn)
	case a.Length != nil && *a.Length < 0:
		return fmt.Errorf("its answer has the length %d: want 0 or more", *a.Length)
	case a.Next != nil && len(a.Next.State) > schedule.MaxResult:
		return fmt.Errorf("it is deferred with %d bytes, and the limit is %d: give its trigger smaller arguments", len(a.Next.State), schedule.MaxResult)
	case len(a.Events) > schedule.MaxEvents:
		return fmt.Errorf("it has %d asset events, and the limit is %d: use several tasks", len(a.Events), schedule.MaxEvents)
	}
	for i := range a.Events {
		if err := a.Events[i].Check(); err != nil {
			return err
		}
	}
	return r.checkBranch(of, a)
}

// readAnswer reads what a process wrote to $WEIR_ANSWER. With an error it returns what it could read.
func readAnswer(raw json.RawMessage) (a schedule.Answer, err error) {
	if len(raw) == 0 {
		return a, nil
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	if err := d.Decode(&a); err != nil {
		return a, fmt.Errorf("what it wrote to $WEIR_ANSWER is no answer: write an object with result, follow, skip, fail or again_in_s (%w)", err)
	}
	switch {
	case len(a.Result) > schedule.MaxResult:
		return a, fmt.Errorf("its result has %d bytes, the most are %d: write it to a table or a file, and let its name be the result", len(a.Result), schedule.MaxResult)
	case a.Again < 0 || a.Again > maxAgain:
		return a, fmt.Errorf("its answer has again_in_s %g: want a positive number of seconds, up to ten years", a.Again)
	}
	return a, nil
}

// checkBranch refuses to skip an unknown task, and a branch to a task that is not downstream, which would skip every branch.
func (r *Runner) checkBranch(of book.Of, a *schedule.Answer) (err error) {
	follow := a.Follow
	if follow == nil && a.SkipTasks == nil {
		return nil
	}
	r.opts.Book.Look(func(s *book.State) {
		run := s.Runs[of.Run]
		if run == nil {
			return
		}
		if i := slices.IndexFunc(a.SkipTasks, func(name string) bool { return run.Tasks[name] == nil }); i >= 0 {
			err = fmt.Errorf("it skips %.250q, which is not a task of its run", a.SkipTasks[i])
		}
		if follow != nil && s.Definitions[run.Definition].SDK != nil {
			err = errors.New("its answer has follow: a DAG with an sdk branches with skip_tasks")
		}
		downstream := s.Definitions[run.Definition].Downstream(of.Task)
		if i := slices.IndexFunc(follow, func(name string) bool { return !slices.Contains(downstream, name) }); i >= 0 {
			err = fmt.Errorf("its answer follows %q, which is not one of its downstream tasks: %s", follow[i], strings.Join(downstream, ", "))
		}
	})
	return err
}
