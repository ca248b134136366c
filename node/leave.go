package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node/peer"
)

// drainPollInterval is how often a task manager that leaves looks whether it is empty.
const drainPollInterval = 200 * time.Millisecond

// A drainer is a task manager that drains itself, by the API that users have for that.
type drainer struct {
	agent  *agent
	api    http.RoundTripper
	secret func() string
}

// drain returns when no job runs on a task manager any more, but those that cannot leave it.
func (o TaskManagerOptions) drain(ctx context.Context, a *agent, api http.RoundTripper) {
	if a == nil || len(a.Running()) == 0 {
		return
	}
	o.Log.Info("jobs are leaving this task manager, which ends then")
	if err := (drainer{a, api, o.Keys.Secret}).run(ctx); err != nil {
		o.Log.Warn("not all jobs were handed over: they restart from their last checkpoint", "reason", cmp.Or(context.Cause(ctx), err))
	}
}

// run has the node drained, and waits. It outlasts an election, but not its lease: nothing runs then.
func (l drainer) run(ctx context.Context) error {
	for drained := false; len(l.agent.Running()) > 0; {
		var err error
		if drained {
			err = l.checkStuckJobs(ctx)
		} else {
			drained, err = l.call(ctx, "POST", "/taskmanagers/"+url.PathEscape(l.agent.ledger.Node)+"/drain?anyway=true", new(struct{}))
		}
		if err == nil {
			err = clock.Sleep(ctx, clock.Wall(), drainPollInterval)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkStuckJobs returns why the jobs that are still here cannot leave, nil while one of them may.
func (l drainer) checkStuckJobs(ctx context.Context) error {
	var why []error
	for _, m := range l.agent.Running() {
		var j struct{ Pipeline, Stays string }
		if _, err := l.call(ctx, "GET", "/jobs/"+string(m.Target().Job), &j); err != nil || j.Stays == "" {
			return err
		}
		cause, _, _ := strings.Cut(j.Stays, "; ") // what follows is advice for a node that lives on
		why = append(why, fmt.Errorf("%s: %s", j.Pipeline, cause))
	}
	return errors.Join(why...)
}

// call reports whether a job manager has done something. The error is its refusal; without either none has answered.
func (l drainer) call(ctx context.Context, method, path string, answer any) (done bool, refusal error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://cluster"+path, nil)
	if err != nil {
		return false, err
	}
	req.Header.Set("Authorization", "Bearer "+l.secret())
	req.Header.Set(peer.FromUser, url.PathEscape(l.agent.ledger.Node))
	resp, err := l.api.RoundTrip(req)
	if err != nil {
		return false, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return json.NewDecoder(resp.Body).Decode(answer) == nil, nil
	}
	var body struct {
		Errors []string
		Code   string
	}
	_ = json.NewDecoder(resp.Body).Decode(&body) // the status says enough
	text := cmp.Or(strings.Join(body.Errors, "; "), resp.Status)
	unknownNode := body.Code == "not_found" && method == http.MethodPost || body.Code == "" && releasedUnknownNode(text)
	if resp.StatusCode >= http.StatusInternalServerError || unknownNode { // it has yet to find the one that was elected
		return false, nil
	}
	return false, errors.New(text)
}

// releasedUnknownNode reads the refusal of a released job manager, which sends no code. The sentence is that of
// programs that already exist, so it must not follow today's wording.
func releasedUnknownNode(reason string) bool {
	return strings.HasPrefix(reason, "there is no task manager")
}
