package faults

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// users ask job managers about some things, and keep the history of that.
type users struct {
	secret, pack string
	things       []thing
	begin        time.Time

	mu      sync.Mutex
	doors   []string // where they ask
	ops     []porcupine.Operation
	unheard map[thing]int
	seen    map[thing]string  // the newest life of a job that somebody saw
	ids     map[string]string // of jobs, by life
}

// mostUnheard is after how many unheard changes a thing is only looked at: each doubles the orders that there are to try.
const mostUnheard = 4

// next returns a question, and where to put it.
func (u *users) next(r *rand.Rand) (q question, door string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	q = question{thing: u.things[r.IntN(len(u.things))], verb: []verb{look, look, create, end}[r.IntN(4)]}
	switch {
	case u.unheard[q.thing] >= mostUnheard:
		q.verb = look
	case q.verb == create:
		q.as = map[kind]string{aDrain: "drained", aToken: []string{"viewer", "operator", "submitter"}[r.IntN(3)], aJob: fmt.Sprint(r.Int64())}[q.kind]
	case q.verb == end && q.kind == aJob:
		if q.as = u.seen[q.thing]; q.as == "" {
			q.verb = look
		}
	}
	return q, u.doors[r.IntN(len(u.doors))]
}

var (
	// untold are answers that say nothing of the thing, and have done nothing to it.
	untold = regexp.MustCompile(`no job manager leads|connection refused|there is no task manager|the job needs \d+ slot|no longer the newest checkpoint`)
	// denied are those that say that it is there already, or is not.
	denied = regexp.MustCompile(`already|there is no token|there is no job|no such live job|is over:`)
)

// ask puts a question, and notes what came of it.
func (u *users) ask(user int, q question, door string) {
	op := porcupine.Operation{ClientId: user, Input: q, Output: done, Call: time.Since(u.begin).Nanoseconds()}
	var err error
	if q.verb == look {
		op.Output, err = u.look(q.thing, door)
	} else {
		err = u.change(q, door)
	}
	op.Return = time.Since(u.begin).Nanoseconds()
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case err == nil:
	case q.verb == look || untold.MatchString(err.Error()):
		return
	case denied.MatchString(err.Error()):
		op.Output = refused
	default:
		op.Output, op.Return = unheard, math.MaxInt64
		u.unheard[q.thing]++
	}
	op.Metadata = err
	u.ops = append(u.ops, op)
}

func (u *users) change(q question, door string) error {
	switch {
	case q.kind == aDrain:
		return u.call(map[verb]string{create: "POST", end: "DELETE"}[q.verb], door, "/taskmanagers/"+q.name+"/drain", nil, new(any))
	case q.kind == aToken && q.verb == create:
		return u.call("POST", door, "/tokens", map[string]any{"name": q.name, "role": q.as}, new(any))
	case q.kind == aToken:
		return u.call("DELETE", door, "/tokens/"+q.name, nil, new(any))
	case q.verb == create:
		return u.call("POST", door, "/jobs", map[string]any{"pack": u.pack, "name": q.name, "params": map[string]string{"life": q.as}}, new(any))
	}
	u.mu.Lock()
	id := u.ids[q.as]
	u.mu.Unlock()
	return u.call("PATCH", door, "/jobs/"+id, nil, new(any))
}

// look returns the life of a thing.
func (u *users) look(of thing, door string) (life string, err error) {
	var all struct {
		TaskManagers []struct {
			ID      string
			Drained bool
		}
		Tokens []struct{ Name, Role string }
		Jobs   []struct {
			ID, Pipeline, Phase string
			Params              struct{ Life string }
		}
	}
	if err := u.call("GET", door, map[kind]string{aDrain: "/taskmanagers", aToken: "/tokens", aJob: "/jobs"}[of.kind], nil, &all); err != nil {
		return "", err
	}
	for _, n := range all.TaskManagers {
		if strings.HasPrefix(n.ID, of.name+".") {
			return map[bool]string{true: "drained"}[n.Drained], nil
		}
	}
	if of.kind == aDrain {
		return "", errors.New("it has yet to find the job manager that leads now")
	}
	for _, t := range all.Tokens {
		if t.Name == of.name {
			life += t.Role
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, j := range all.Jobs {
		if j.Pipeline == of.name && !slices.Contains([]string{"canceled", "failed", "finished"}, j.Phase) {
			life += j.Params.Life // of two it is none that the model knows
			u.seen[of], u.ids[j.Params.Life] = j.Params.Life, j.ID
		}
	}
	return life, nil
}

func (u *users) call(method, door, path string, body, answer any) error {
	var text bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequest(method, "http://"+door+path, &text)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+u.secret)
	resp, err := (&http.Client{Timeout: 3 * time.Second}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		why, err := io.ReadAll(resp.Body)
		return errors.Join(fmt.Errorf("%s: %s", resp.Status, why), err)
	}
	return json.NewDecoder(resp.Body).Decode(answer)
}
