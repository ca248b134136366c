package web

import (
	"net/http"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
)

func (s *server) accessOperations() []operation {
	return []operation{
		{name: "Me", route: "GET /me", role: token.Viewer, viewer: everything, handler: withQuery(s.me),
			summary: "Get the caller's name and role"},
		{name: "Tokens", route: "GET /tokens", role: token.Admin, handler: plain(s.listTokens),
			summary: "List the access tokens"},
		{name: "CreateToken", route: "POST /tokens", role: token.Admin, handler: withBody(s.createToken),
			summary: "Create an access token"},
		{name: "RotateToken", route: "POST /tokens/{name}/rotate", role: token.Admin, handler: withBody(s.rotateToken),
			summary: "Replace an access token with one that keeps its grants and DAGs"},
		{name: "RevokeToken", route: "DELETE /tokens/{name}", role: token.Admin, handler: plain(s.revokeToken),
			summary: "Revoke an access token, or all sessions of a user"},
		{name: "ReleaseName", route: "DELETE /user-names/{name}", role: token.Admin, handler: plain(s.releaseName),
			summary: "End the sessions of a user, and let another user take their name"},
		{name: "AuditLog", route: "GET /audit", role: token.Admin, handler: withQuery(s.Audit.search),
			summary: "List the newest matching entries of the audit log, newest last"},
	}
}

// showsRows wraps a handler whose response has rows or keys of the job in its path. The caller needs the grants of that
// job's inputs. For state and savepoints, package node checks the job that wrote the checkpoint.
func (s *server) showsRows(h handler) handler {
	serve := h.serve
	h.serve = func(w http.ResponseWriter, r *http.Request, show view) error {
		if err := s.cluster.Access.MayInspect(r.Context(), r.PathValue("id")); err != nil {
			return err
		}
		return serve(w, r, show)
	}
	return h
}

func (s *server) me(r *http.Request, p api.MeParams) (api.Me, error) {
	me := api.Me{Role: api.Role(caller(r).Role), SignedPacks: s.cluster.RequiresSignatures()}
	if s.tokens.Secret != "" {
		who := caller(r)
		me.Name, me.ID, me.Groups = who.Name, who.ID, who.Groups
	}
	if p.Name != "" {
		id, known := s.tokens.IDs()[p.Name]
		me.KnownID, me.Known = id, &known
	}
	return me, nil
}

func (s *server) listTokens(*http.Request) (api.Tokens, error) {
	all := api.Tokens{Tokens: []api.Token{}}
	for _, t := range s.tokens.List() {
		all.Tokens = append(all.Tokens, api.Token{Name: t.Name, Role: api.Role(t.Role), SingleSignOn: t.IsUser(),
			Created: timeOf(t.Created), Expires: timeOf(t.Expires)})
	}
	return all, nil
}

func (s *server) createToken(r *http.Request, t api.NewToken) (_ api.NewToken, err error) {
	note(r, "name", t.Name)
	note(r, "role", string(t.Role))
	t.Token, t.Warning, err = s.cluster.Access.CreateToken(r.Context(), s.tokens, t.Name, token.Role(t.Role), t.For)
	return t, err
}

func (s *server) rotateToken(r *http.Request, t api.Rotation) (_ api.Rotation, err error) {
	note(r, "overlap", t.Overlap.String())
	note(r, "role", string(t.Role))
	t.Token, err = s.tokens.Rotate(r.PathValue("name"), token.Role(t.Role), t.For, t.Overlap)
	return t, err
}

func (s *server) revokeToken(r *http.Request) (empty, error) {
	return empty{}, s.tokens.Revoke(r.PathValue("name"))
}

func (s *server) releaseName(r *http.Request) (empty, error) {
	return empty{}, s.tokens.Release(r.PathValue("name"))
}
