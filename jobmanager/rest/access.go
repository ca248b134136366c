package rest

import (
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/weirstream/weir/cluster/token"
)

// A Mux serves routes, each to those who have the role that it needs.
type Mux struct {
	http.ServeMux
	keeper *token.Keeper
	audit  *Audit
	routes []string // as registered
}

// NewMux returns a Mux without routes that asks keeper who somebody is. audit may be nil.
func NewMux(keeper *token.Keeper, audit *Audit) *Mux { return &Mux{keeper: keeper, audit: audit} }

// maxBodyBytes is the largest body that a route takes, unless it has a limit of its own.
const maxBodyBytes = 8 << 20

// Route registers what answers to a pattern, as http.ServeMux has them, and who may ask. It answers
// below /v1, too.
func (m *Mux) Route(pattern string, needs token.Role, serve http.HandlerFunc) {
	m.RouteUpTo(pattern, needs, maxBodyBytes, serve)
}

// RouteUpTo is Route for bodies of up to maxBytes, which are whole MiB. Reading a longer one fails
// with an error that is for Refuse.
func (m *Mux) RouteUpTo(pattern string, needs token.Role, maxBytes int64, serve http.HandlerFunc) {
	m.routes = append(m.routes, pattern)
	guarded := func(w http.ResponseWriter, r *http.Request) {
		if err := m.stray(r); err != nil {
			Refuse(w, http.StatusForbidden, err)
			return
		}
		who, code, err := m.admit(r, needs)
		if code == http.StatusUnauthorized {
			if m.audit != nil {
				m.audit.stranger(r)
			}
			w.Header().Set("WWW-Authenticate", challenge(r))
			Refuse(w, code, err)
			return
		}
		if err == nil && r.ContentLength > maxBytes {
			code, err = http.StatusRequestEntityTooLarge, &http.MaxBytesError{Limit: maxBytes}
		}
		h := http.MaxBytesHandler(serve, maxBytes).ServeHTTP
		if needs != token.Anyone && !seesData(who) {
			h = forViewer(pattern, h)
		}
		if err != nil {
			h = func(w http.ResponseWriter, _ *http.Request) { Refuse(w, code, err) }
		}
		m.change(w, r, who, h)
	}
	m.HandleFunc(pattern, guarded)
	m.HandleFunc(versioned(pattern), guarded)
}

// ServeHTTP refuses what no route takes as all else is refused.
func (m *Mux) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, pattern := m.Handler(r); pattern == "" {
		w = unrouted{w, r}
	}
	m.ServeMux.ServeHTTP(w, r)
}

// unrouted keeps the status of an answer, and gives it another text.
type unrouted struct {
	http.ResponseWriter
	r *http.Request
}

func (u unrouted) WriteHeader(code int) {
	Refuse(u.ResponseWriter, code, fmt.Errorf("there is no route %s %s: /openapi.json lists them", u.r.Method, u.r.URL.Path))
}

func (unrouted) Write(b []byte) (int, error) { return len(b), nil }

// stray refuses what a browser sends for a page of somebody else: it runs where a cluster that asks
// nobody who he is may be reached.
func (m *Mux) stray(r *http.Request) error {
	if err := foreign.Check(r); err != nil {
		return fmt.Errorf("this request comes from another page: %w", err)
	}
	if r.Header.Get("Sec-Fetch-Site") == "" || m.keeper.Secret != "" {
		return nil
	}
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	if ip := net.ParseIP(strings.Trim(host, "[]")); host == "localhost" || strings.HasSuffix(host, ".localhost") || ip != nil {
		return nil
	}
	return fmt.Errorf("this cluster asks nobody who he is, and answers browsers at localhost alone, not at %s: start it with --secret-file", host)
}

var foreign = http.NewCrossOriginProtection()

// Routes returns all patterns that are served, without /v1.
func (m *Mux) Routes() []string { return m.routes }

// admit returns who asks, or why he may not.
func (m *Mux) admit(r *http.Request, needs token.Role) (who token.Caller, code int, err error) {
	if needs == token.Anyone {
		return who, 0, nil
	}
	if who, err = m.keeper.Who(said(r)); err != nil {
		return who, http.StatusUnauthorized, fmt.Errorf("%w, and this needs the role %s: pass a token that has it with --token or WEIR_TOKEN, or the cluster's secret with --secret-file", err, needs)
	}
	if !who.Role.Allows(needs) {
		return who, http.StatusForbidden, fmt.Errorf("%s has the role %s, and this needs the role %s: ask an admin of the cluster for a token that has it", who.Name, who.Role, needs)
	}
	return who, 0, nil
}

// said returns the token of a request: programs say it as a bearer token, browsers as the
// password of whatever name.
func said(r *http.Request) string {
	if bearer, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return bearer
	}
	_, password, _ := r.BasicAuth()
	return password
}

// challenge makes a browser ask for a password where a person went to an address. The page
// asks by itself.
func challenge(r *http.Request) string {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" && mode != "navigate" {
		return `Bearer realm="weir"`
	}
	return `Basic realm="weir", charset="UTF-8"`
}
