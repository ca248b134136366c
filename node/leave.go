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

// This file shuts a task manager down gracefully. The task manager asks the leader to drain it, through the same REST
// route that users have, and waits until its jobs have moved to other nodes. The wait also ends if all remaining jobs
// are unable to move. Those restart from their last checkpoint, so a failed drain loses no data.

// drainPollInterval is how often a draining task manager checks whether it is empty.
const drainPollInterval = 200 * time.Millisecond

// A drainer moves the jobs away from its own task manager.
type drainer struct {
	agent  *agent
	api    http.RoundTripper
	secret func() string // returns the cluster secret, which authorizes the requests
}

// drain returns when the only jobs that are left on a task manager are those that cannot move. The agent is nil if the
// task manager has never joined.
func (o TaskManagerOptions) drain(ctx context.Context, a *agent, api http.RoundTripper) {
	if a == nil || len(a.Running()) == 0 {
		return
	}
	o.Log.Info("jobs are leaving this task manager, which ends then")
	if err := (drainer{a, api, o.Keys.Secret}).run(ctx); err != nil {
		o.Log.Warn("not all jobs were handed over: they restart from their last checkpoint", "reason", cmp.Or(context.Cause(ctx), err))
	}
}

// run requests the drain and waits. It keeps trying during an election. If no leader appears within the lease, the
// node's attempts stop, which also ends the wait.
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

// checkStuckJobs returns why the remaining jobs cannot move. It returns nil as long as one of them still may.
func (l drainer) checkStuckJobs(ctx context.Context) error {
	var why []error
	for _, m := range l.agent.Running() {
		var j struct{ Pipeline, Stays string }
		if _, err := l.call(ctx, "GET", "/jobs/"+string(m.Target().Job), &j); err != nil || j.Stays == "" {
			return err
		}
		cause, _, _ := strings.Cut(j.Stays, "; ") // the rest is advice for a node that keeps running
		why = append(why, fmt.Errorf("%s: %s", j.Pipeline, cause))
	}
	return errors.Join(why...)
}

// call sends a REST request and decodes the response into answer. It returns true on success, and an error if the
// request was rejected. With neither, no job manager has answered, and the caller should retry.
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
	_ = json.NewDecoder(resp.Body).Decode(&body) // without a body, the status is the message
	text := cmp.Or(strings.Join(body.Errors, "; "), resp.Status)
	unknownNode := body.Code == "not_found" && method == http.MethodPost
	// After an election, the new leader does not know this task manager until it has reconnected.
	if resp.StatusCode >= http.StatusInternalServerError || unknownNode {
		return false, nil
	}
	return false, errors.New(text)
}
