package web

import (
	"context"
	"net/http"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node/applies"
)

func (s *server) applyOperations() []operation {
	return []operation{
		{name: "StartApply", route: "POST /applies", role: token.Submitter, maxBytes: maxApplyBytes, wholeBody: true,
			fails: []api.Code{api.Conflict, api.Timeout}, handler: withBody(s.startApply),
			summary: "Carry out the plan of a project in the background, with the caller's rights"},
		{name: "ApplyProgress", route: "GET /projects/{project}/applies/{apply}", role: token.Submitter,
			handler: plain(s.applyProgress), summary: "Get the progress of an apply that the caller has started"},
		{name: "CancelApply", route: "POST /projects/{project}/cancel", role: token.Submitter,
			handler: plain(s.cancelApply), summary: "End the running apply of a project, and undo nothing"},
	}
}

// maxApplyBytes leaves room for the record, the plan and the files of DAGs, each of which may have maxProjectBytes.
const maxApplyBytes = 4 * maxProjectBytes

func (s *server) startApply(r *http.Request, req api.ApplyRequest) (empty, error) {
	dir := uploads(s.Uploads)
	for _, pack := range req.Packs {
		defer dir.remove(pack)
	}
	note(r, "project", req.Record.Name)
	note(r, "apply", req.ID)
	packs := slices.DeleteFunc(slices.Clone(req.Packs), func(pack string) bool { return pack == "" })
	if slices.ContainsFunc(packs, func(pack string) bool { return !isUpload(pack) }) {
		return empty{}, api.Errorf(api.InvalidRequest, "the packs of an apply are uploads: send each to POST /packs")
	}
	if slices.ContainsFunc(packs, func(pack string) bool { return !dir.has(pack) }) {
		return empty{}, api.Errorf(api.Unavailable, "an earlier leader has got the uploads: send them again")
	}
	return empty{}, s.cluster.Applies.Start(r.Context(), req, tokenOf(r), r.RemoteAddr)
}

func (s *server) applyProgress(r *http.Request) (api.ApplyProgress, error) {
	return s.cluster.Applies.Progress(r.Context(), r.PathValue("project"), r.PathValue("apply"), s.person(r).Name)
}

func (s *server) cancelApply(r *http.Request) (api.ApplyProgress, error) {
	return s.cluster.Applies.Cancel(r.Context(), r.PathValue("project"), caller(r).Name)
}

type actorKey struct{}

// actorOf returns the apply that has sent a request. Only this process can mark one so.
func actorOf(r *http.Request) (applies.Actor, bool) {
	a, ok := r.Context().Value(actorKey{}).(applies.Actor)
	return a, ok
}

// clientOfApply returns a client of this API whose requests are checked and audited like those of the apply's command.
func (s *server) clientOfApply(a applies.Actor) *api.Client {
	return Client(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), actorKey{}, a))
		r.RemoteAddr = a.From
		if s.interceptStep == nil || !s.interceptStep(w, r) {
			s.routes.ServeHTTP(w, r)
		}
	}))
}
