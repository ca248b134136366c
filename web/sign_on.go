package web

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
)

// maxSignOns keeps strangers and a slow provider from using up the requests that a job manager serves at a time.
const maxSignOns = 64

// The router does not audit these operations, with which strangers could flood the log. finishSignOn does.
func (s *server) signOnOperations() []operation {
	fails := []api.Code{api.Refused}
	return []operation{
		{name: "BeginSignOn", route: "POST /sign-on", role: token.Anyone, likeGet: true, fails: fails,
			handler: withBody(s.beginSignOn), summary: "Get the address at which a browser logs in to the OpenID provider"},
		{name: "FinishSignOn", route: "POST /sign-on/finish", role: token.Anyone, likeGet: true, fails: fails,
			maxBytes: 1 << 20, handler: s.signOnHandler(), summary: "Exchange the OpenID provider's code for a session"},
	}
}

func (s *server) beginSignOn(r *http.Request, in api.SignOnRequest) (out api.SignOn, err error) {
	if err := inRange("port", in.Port, 65535); err != nil || s.SSO == nil {
		return out, err
	}
	if err := s.signOns.enter(maxSignOns, "logins"); err != nil {
		return out, err
	}
	defer s.signOns.leave()
	out.State = rand.Text()
	if in.Port != 0 { // console/src/api/signOn.ts reads this
		out.State = fmt.Sprintf("%d.%s", in.Port, out.State)
	}
	out.URL, out.Verifier, err = s.SSO.Begin(r.Context(), out.State)
	return out, api.Wrap(api.Refused, err)
}

// signOnHandler is finishSignOn, except that a browser gets its session where scripts cannot read it.
func (s *server) signOnHandler() handler {
	h := withBody(s.finishSignOn)
	h.serve = func(w http.ResponseWriter, r *http.Request, show view) error {
		return withBody(func(r *http.Request, in api.SignOnCode) (api.Session, error) {
			session, err := s.finishSignOn(r, in)
			if err == nil && in.Cookie {
				http.SetCookie(w, newCookie(r, session.Token))
				session.Token = ""
			}
			return session, err
		}).serve(w, r, show)
	}
	return h
}

func (s *server) finishSignOn(r *http.Request, in api.SignOnCode) (out api.Session, err error) {
	if s.SSO == nil {
		return out, api.Errorf(api.Refused, "the leading job manager has no single sign-on: start it with --oidc-issuer")
	}
	if err := s.signOns.enter(maxSignOns, "logins"); err != nil {
		return out, err
	}
	defer s.signOns.leave()
	who, err := s.SSO.Identify(r.Context(), in.Code, in.Verifier, s.tokens.IDs())
	if err != nil {
		s.Audit.stranger(r)
		return out, api.Wrap(api.Refused, err)
	}
	out.Name, out.Role = who.Name, api.Role(who.Role)
	out.Token, err = s.tokens.SignOn(who)
	if s.Audit != nil {
		_ = s.Audit.record(r.WithContext(token.WithCaller(r.Context(), who)), func(r *http.Request) *api.Error {
			note(r, "groups", strings.Join(who.Groups, ","))
			if err != nil {
				return api.Errorf(api.Refused, "%w", err)
			}
			return nil
		}) // it returns err
	}
	return out, api.Wrap(api.Refused, err)
}
