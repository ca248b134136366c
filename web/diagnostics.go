package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/jobmanager/fsm"
)

func (s *server) diagnosticOperations() []operation {
	return []operation{
		// The handler hides the quoted errors from a viewer, before they become sentences.
		{name: "Why", route: "GET /jobs/{id}/operators/{operator}/why", role: token.Viewer, viewer: everything, handler: plain(s.why),
			summary: "Explain what an operator waits for"},
		{name: "HotKeys", route: "POST /jobs/{id}/operators/{operator}/hotkeys", role: token.Operator, verbatim: true,
			handler: s.showsRows(plain(s.hotKeys)),
			summary: "Name the keys that most rows of a subtask have"},
		{name: "SampleEdge", route: "POST /jobs/{id}/edges/{from}/{to}/sample", role: token.Operator, verbatim: true,
			handler: s.showsRows(plain(s.sample)),
			summary: "Get up to ten rows that pass between two operators within five seconds, or wait between them"},
		{name: "JobLog", route: "GET /jobs/{id}/log", role: token.Viewer, viewer: jobLog, handler: withQuery(s.grantedLog),
			summary: "Get the log of a job from all nodes, merged by time"},
		{name: "Profile", route: "POST /jobs/{id}/profiles", role: token.Operator, verbatim: true,
			fails: []api.Code{api.Conflict}, handler: withOptionalBody(s.profile),
			summary: "Profile the processes of a running job"},
	}
}

func (s *server) why(r *http.Request) (why api.Why, err error) {
	job, op := r.PathValue("id"), dataflow.OperatorID(r.PathValue("operator"))
	if seesData(caller(r)) {
		why.Reasons, err = s.jobs.Why(job, op)
	} else {
		why.Reasons, err = s.jobs.WhyRedacted(job, op, hideReason)
	}
	hot, _ := s.jobs.HotKeys(job, op) // fails as Why does
	why.HotKey = len(hot) > 0
	return why, err
}

func (s *server) hotKeys(r *http.Request) (api.HotKeys, error) {
	keys, err := s.jobs.HotKeys(r.PathValue("id"), dataflow.OperatorID(r.PathValue("operator")))
	return api.HotKeys{Keys: append([]string{}, keys...)}, err
}

func (s *server) sample(r *http.Request) (api.Sample, error) {
	rows, err := s.jobs.Sample(r.Context(), r.PathValue("id"), dataflow.OperatorID(r.PathValue("from")), dataflow.OperatorID(r.PathValue("to")))
	return api.Sample{Rows: append([]string{}, rows...)}, err
}

// grantedLog hides the messages of a job's log from a caller who may not read its inputs. A job can print its rows.
func (s *server) grantedLog(r *http.Request, p api.JobLogParams) (api.Log, error) {
	log, err := s.jobLog(r, p)
	if err != nil || log.Text == "" || !seesData(caller(r)) { // a viewer gets no messages anyway
		return log, err
	}
	if denied := s.cluster.Access.MayInspect(r.Context(), string(log.Job)); denied != nil {
		log.Text = string(replaceMessages([]byte(log.Text), "[hidden: needs a grant on the job's inputs]"))
		log.Warnings = append(log.Warnings, "the messages are hidden: "+denied.Error())
	}
	return log, nil
}

func (s *server) jobLog(r *http.Request, p api.JobLogParams) (api.Log, error) {
	job, err := s.job(r)
	if err != nil {
		return api.Log{}, err
	}
	q := joblog.Query{Node: p.Node, Tail: api.DefaultLogTail}
	if p.After != "" {
		q.Tail = -1
		if q.After, err = joblog.ParseCursor(p.After); err != nil {
			return api.Log{}, api.Errorf(api.InvalidRequest, "after: %w: pass the header %s of the previous response", err, api.LogAfterHeader)
		}
	}
	if p.Tail != nil {
		q.Tail = *p.Tail
	}
	log, err := s.readJobLog(r, job, q)
	if err != nil || log.Text != "" || log.Over || p.After == "" || p.Wait == 0 {
		return log, err
	}
	err = awaitLog(r, s.cluster, p.Wait, func(ctx context.Context) (_ bool, err error) {
		if job, err = s.jobs.Job(string(job.ID)); err != nil || job.Phase.Terminal() {
			return true, err
		}
		return s.cluster.Diagnostics.JobLogHas(ctx, job, joblog.Query{Node: q.Node, After: q.After, Tail: 1})
	})
	if err != nil {
		return api.Log{}, err
	}
	return s.readJobLog(r, job, q)
}

func (s *server) readJobLog(r *http.Request, job api.JobInfo, q joblog.Query) (api.Log, error) {
	page, warnings, err := s.cluster.Diagnostics.JobLog(r.Context(), job, q)
	if err != nil {
		return api.Log{}, err
	}
	return api.Log{Text: strings.Join(page.Lines, ""), Job: job.ID, After: page.Next.String(), Over: job.Phase.Terminal(), Warnings: warnings}, nil
}

func (s *server) profile(r *http.Request, req api.ProfileRequest) (api.Profiles, error) {
	job, err := s.job(r)
	if err != nil {
		return api.Profiles{}, err
	}
	if err := normalizeProfile(&req); err != nil {
		return api.Profiles{}, api.Wrap(api.InvalidRequest, err)
	}
	note(r, "kinds", strings.Join(req.Kinds, ","))
	note(r, "node", req.Node)
	if job.Phase != fsm.Running {
		return api.Profiles{}, api.Errorf(api.Conflict, "job %s is %s: only a running job can be profiled", job.ID, job.Phase)
	}
	all, err := s.cluster.Diagnostics.Profile(r.Context(), job, req)
	if err == nil && !slices.ContainsFunc(all.Nodes, func(n api.NodeProfiles) bool { return len(n.Profiles) > 0 }) {
		err = api.Wrap(api.Conflict, all.Err())
	}
	return all, err
}

// normalizeProfile checks a request, fills in its defaults and puts its kinds in order.
func normalizeProfile(r *api.ProfileRequest) error {
	kinds := control.ProfileKinds()
	for _, kind := range r.Kinds {
		if !slices.Contains(kinds, kind) {
			return fmt.Errorf("there is no profile of the kind %q: the kinds are %s", kind, strings.Join(kinds, ", "))
		}
	}
	if len(r.Kinds) > 0 {
		kinds = slices.DeleteFunc(kinds, func(kind string) bool { return !slices.Contains(r.Kinds, kind) })
	}
	r.Kinds = kinds
	switch cpu := slices.Contains(kinds, "cpu"); {
	case r.Duration < 0 || r.Duration > api.MaxProfileDuration:
		return fmt.Errorf("a profile cannot last %v: give a duration above 0 and up to %v", r.Duration, api.MaxProfileDuration)
	case r.Duration > 0 && !cpu:
		return errors.New("only a CPU profile has a duration: add the kind cpu, or leave the duration out")
	case r.Duration == 0 && cpu:
		r.Duration = api.DefaultProfileDuration
	}
	return nil
}
