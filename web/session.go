package web

import (
	"net"
	"net/http"
	"reflect"
	"strings"

	"github.com/weirstream/weir/cluster/token"
)

func (s *server) sessionOperations() []operation {
	return []operation{
		{name: "LogIn", route: "POST /session", role: token.Viewer, viewer: everything, handler: settingCookie(s.logIn),
			summary: "Exchange the caller's token for a session cookie, which a browser sends in its place"},
		{name: "LogOut", route: "DELETE /session", role: token.Viewer, viewer: everything, handler: settingCookie(s.logOut),
			summary: "End the caller's session, and remove its cookie"},
	}
}

func (s *server) logIn(r *http.Request, c *http.Cookie) (err error) {
	c.Value, err = s.tokens.Session(tokenOf(r))
	return err
}

func (s *server) logOut(r *http.Request, c *http.Cookie) error {
	c.MaxAge = -1
	return s.tokens.LogOut(tokenOf(r))
}

// settingCookie makes a handler whose result is the session cookie.
func settingCookie(fill func(*http.Request, *http.Cookie) error) handler {
	return handler{out: reflect.TypeFor[empty](), serve: func(w http.ResponseWriter, r *http.Request, show view) error {
		c := newCookie(r, "")
		if err := fill(r, c); err != nil {
			return err
		}
		http.SetCookie(w, c)
		return respond(w, jsonText, []byte("{}\n"), show)
	}}
}

func newCookie(r *http.Request, session string) *http.Cookie {
	return &http.Cookie{
		Name: sessionCookie(r), Value: session, Path: "/", MaxAge: int(token.SessionLifetime.Seconds()),
		HttpOnly: true, SameSite: http.SameSiteStrictMode,
		// Only the origin knows of TLS that ends at a proxy, or at the job manager that forwarded the request.
		Secure: strings.HasPrefix(r.Header.Get("Origin"), "https://"),
	}
}

// sessionCookie returns the name of the cookie. It has the port, because browsers share cookies between the ports of
// a host, which may be different clusters.
func sessionCookie(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "weir_session" + port
}
