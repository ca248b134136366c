package openlineage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule/book"
)

// A receiver answers requests without a network. The status 0 makes it hang.
type receiver struct {
	status func(n int) int
	got    []Event
	log    bytes.Buffer
}

func (r *receiver) RoundTrip(req *http.Request) (*http.Response, error) {
	var e Event
	if err := json.NewDecoder(req.Body).Decode(&e); err != nil {
		return nil, err
	}
	r.got = append(r.got, e)
	status := r.status(len(r.got))
	if status == 0 {
		<-req.Context().Done()
		return nil, req.Context().Err()
	}
	return &http.Response{StatusCode: status, Body: http.NoBody, Request: req}, nil
}

func (r *receiver) reporter(t *testing.T) *Reporter {
	reporter := NewReporter(Options{
		Reveal: func(s string) (string, error) { return s + "?token=hidden", nil }, Client: &http.Client{Transport: r},
		Clock: clock.Wall(), Log: slog.New(slog.NewTextHandler(&r.log, nil)),
	})
	t.Cleanup(reporter.Close)
	return reporter
}

// take returns the events since its last call, after all retries are over.
func (r *receiver) take() string {
	<-clock.After(clock.Wall(), 3*time.Minute)
	synctest.Wait()
	var all []string
	for _, e := range r.got {
		all = append(all, fmt.Sprint(e.Type, " ", e.Job.Name))
	}
	r.got = nil
	return strings.Join(all, ", ")
}

func TestEachChangeOfARunIsPostedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &receiver{status: func(int) int { return http.StatusCreated }}
		r, now := to.reporter(t), time.Now()
		job := Run{Job: Jobs(shop())[0], Key: "j1", Began: now.Add(-time.Hour)}
		upgraded := job
		upgraded.Job = Jobs(shop())[0]
		upgraded.Resource.Digest = "2"
		task := Run{Job: Jobs(shop())[1], Key: "1", Began: now, Ended: now, End: Fail}
		old := Run{Job: task.Job, Key: "0", Ended: now.Add(-time.Hour), End: Complete}
		for _, step := range []struct {
			runs []Run
			want string
		}{
			{[]Run{task, job, old}, "START clean, START nightly.copy, FAIL nightly.copy"},
			{[]Run{task, job, old}, ""},
			{[]Run{upgraded}, "RUNNING clean"},
			{nil, "ABORT clean"},
		} {
			r.Observe(step.runs)
			if got := to.take(); got != step.want {
				t.Errorf("got %q, want %q", got, step.want)
			}
		}
	})
}

func TestRetriesAreBounded(t *testing.T) {
	for _, c := range []struct {
		status  func(n int) int
		posts   int
		dropped bool
	}{
		{func(n int) int { return []int{503, 429, 200}[n-1] }, 3, false},
		{func(int) int { return 500 }, maxTries, true},
		{func(int) int { return 0 }, maxTries, true},
		{func(int) int { return 400 }, 1, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			to := &receiver{status: c.status}
			to.reporter(t).Observe([]Run{{Job: Jobs(shop())[0]}})
			posts, log := strings.Count(to.take(), "START"), to.log.String()
			if posts != c.posts || strings.Contains(log, "dropped") != c.dropped || strings.Contains(log, "hidden") {
				t.Errorf("%d posts, want %d; log: %s", posts, c.posts, log)
			}
		})
	}
}

func TestAReceiverThatHangsHoldsUpNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &receiver{status: func(int) int { return 0 }}
		job, runs, began := Jobs(shop())[0], make([]Run, maxWaiting+10), time.Now()
		for i := range runs {
			runs[i] = Run{Job: job, Key: fmt.Sprint(i)}
		}
		r := to.reporter(t)
		r.Observe(runs)
		r.Close()
		if time.Since(began) != 0 || !strings.Contains(to.log.String(), "too many wait") {
			t.Errorf("it took %v; log: %s", time.Since(began), &to.log)
		}
	})
}

func TestEachTryOfATaskIsARun(t *testing.T) {
	failed := book.Try{Try: 1, Reason: "it broke"}
	var got []string
	for _, r := range Tries(Jobs(shop())[1], &book.Run{ID: "r", Tasks: map[string]*book.Task{
		"retried":  {Phase: book.Running, Try: 2, Tries: []book.Try{failed}},
		"canceled": {Phase: book.Cancelled, Try: 1, Tries: []book.Try{failed}},
		"mapped":   {Phase: book.Running, Items: []*book.Task{{Phase: book.Succeeded, Try: 1, Tries: []book.Try{{Try: 1}}}, {Phase: book.Running, Try: 1}}},
		"sensor":   {Phase: book.Retrying, Again: 3},
		"waiting":  {Phase: book.Waiting},
	}}) {
		got = append(got, fmt.Sprint(r.Task, " ", r.Key, " ", r.End))
	}
	slices.Sort(got)
	want := []string{"canceled r/0/0/1 ABORT", "mapped r/0/0/1 COMPLETE", "mapped r/0/1/1 ", "retried r/0/0/1 FAIL", "retried r/0/0/2 ", "sensor r/0/0/1 "}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
