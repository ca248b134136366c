package runner

import (
	"bytes"
	"encoding/json"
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
func (r *Runner) outcome(of book.Of, e Ended) book.End {
	out := book.End{Of: of, Phase: book.Succeeded}
	fail := func(reason string) book.End {
		return book.End{Of: of, Phase: book.Failed, Reason: reason, Due: r.retryAt(of)}
	}
	a, wrong := readAnswer(e.Answer)
	if a.Fail != "" {
		out.Phase, out.Reason = book.Failed, a.Fail
		return out
	}
	if e.Exit != 0 || e.Reason != "" {
		reason := e.Reason
		if e.Exit > 0 {
			reason = fmt.Sprintf("exit code %d", e.Exit)
			if e.Reason != "" {
				reason += ": " + e.Reason
			}
		}
		return fail(reason)
	}
	if wrong == nil {
		wrong = r.checkFollow(of, a.Follow)
	}
	switch {
	case wrong != nil:
		return fail(wrong.Error())
	case a.Again > 0:
		out.Phase, out.Due = book.Ready, r.opts.Clock.Now().Add(time.Duration(a.Again*float64(time.Second))).UnixMicro()
	case a.Skip:
		out.Phase = book.Skipped
	}
	out.Result, out.Follow, out.Chose = a.Result, a.Follow, a.Follow != nil
	return out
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

// checkFollow refuses a branch to a task that is not downstream, which would skip every branch.
func (r *Runner) checkFollow(of book.Of, follow []string) (err error) {
	if len(follow) == 0 {
		return nil
	}
	r.opts.Book.Look(func(s *book.State) {
		run := s.Runs[of.Run]
		if run == nil {
			return
		}
		downstream := s.Definitions[run.Definition].Downstream(of.Task)
		if i := slices.IndexFunc(follow, func(name string) bool { return !slices.Contains(downstream, name) }); i >= 0 {
			err = fmt.Errorf("its answer follows %q, which is not one of its downstream tasks: %s", follow[i], strings.Join(downstream, ", "))
		}
	})
	return err
}
