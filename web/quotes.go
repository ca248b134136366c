package web

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node"
)

// ungranted stands in for a text that may quote a row which the caller may not read.
const ungranted = "[hidden: needs a grant on the inputs]"

// quotes returns why a caller may not see the errors and the output of a job or a DAG. They then get what a viewer
// gets of it.
type quotes func(kind api.ResourceKind, name string) error

func quotesFor(c *node.Cluster, r *http.Request) quotes {
	if !seesData(caller(r)) { // the operation's view hides them all
		return func(api.ResourceKind, string) error { return nil }
	}
	return c.Access.MayQuote(r.Context())
}

// guardQuotes applies quotes to every operation with a job or a DAG in its path, so that a new one cannot forget it.
func (s *server) guardQuotes(all []operation) []operation {
	for i, op := range all {
		if strings.Contains(op.route, " /jobs/{id}") {
			all[i].serve = s.quoting(op, api.JobResource, "id").serve
		} else if strings.Contains(op.route, " /dags/{dag}") && op.viewer != nil {
			all[i].serve = s.quoting(op, api.DAGResource, "dag").serve
		}
	}
	return all
}

func (s *server) quoting(op operation, kind api.ResourceKind, parameter string) handler {
	return handler{serve: func(w http.ResponseWriter, r *http.Request, show view) error {
		may, name := quotesFor(s.cluster, r), r.PathValue(parameter)
		if op.viewer != nil && may(kind, name) != nil {
			r, show = demoted(r), forUngranted(op.viewer)
		}
		err := op.serve(w, r, show)
		if err == nil {
			return nil
		}
		code := op.classify(err).Code
		if code == api.NotFound || code == api.InvalidRequest || code == api.Forbidden { // these are about the request
			return err
		}
		if denied := may(kind, name); denied != nil {
			return api.Errorf(code, "the request failed, and its error is hidden because it may quote a row: %v", denied)
		}
		return err
	}}
}

// demoted returns a request for the handlers that hide texts from a viewer by themselves.
func demoted(r *http.Request) *http.Request {
	who := caller(r)
	who.Role = token.Viewer
	return r.WithContext(token.WithCaller(r.Context(), who))
}

// forUngranted returns a viewer's view, with the cure that applies to a caller who has the role already.
func forUngranted(viewer view) view {
	return func(body []byte) ([]byte, error) {
		body, err := viewer(body)
		return bytes.ReplaceAll(body, []byte(hidden), []byte(ungranted)), err
	}
}

// hideUngranted replaces the denied items of a list with what a viewer gets of them.
func hideUngranted[T any](list []T, viewer fields, denied func(*T) error) error {
	for i := range list {
		if denied(&list[i]) == nil {
			continue
		}
		var shown T
		body, err := json.Marshal(list[i])
		if err == nil {
			body, err = forUngranted(viewer.view)(body)
		}
		if err == nil {
			err = json.Unmarshal(body, &shown)
		}
		if err != nil {
			return api.Wrap(api.Internal, err)
		}
		list[i] = shown
	}
	return nil
}

func (may quotes) hideInEvents(events []api.Event) {
	for i, e := range events {
		dag, _, _ := strings.Cut(e.Name, "/")
		switch {
		case e.Text == "":
		case e.Kind == api.JobEvent && may(api.JobResource, e.ID) != nil,
			e.Kind == api.TaskEvent && may(api.DAGResource, dag) != nil:
			events[i].Text = ungranted
		}
	}
}

// problems returns a copy without the causes that are denied, and reports whether there were any.
func (may quotes) problems(all []api.Problem) (_ []api.Problem, changed bool) {
	all = slices.Clone(all)
	for i, p := range all {
		switch {
		case p.Cause == "":
		case p.Job != "" && may(api.JobResource, p.Job) != nil, p.DAG != "" && may(api.DAGResource, p.DAG) != nil:
			all[i].Cause, all[i].SampleQuery, changed = ungranted, "", true
		}
	}
	return all, changed
}

func (may quotes) project(p api.Project) api.Project {
	p.Rebuilds = slices.Clone(p.Rebuilds)
	for i, r := range p.Rebuilds {
		if r.Error != "" && may(r.Kind, r.Name) != nil {
			p.Rebuilds[i].Error = ungranted
		}
	}
	return p
}
