package web

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/conns"
)

// A router serves operations, each as its declaration says.
type router struct {
	mux    http.ServeMux
	keeper *token.Keeper
	audit  *Audit // may be nil
}

func newRouter(keeper *token.Keeper, audit *Audit, operations []operation) *router {
	rt := &router{keeper: keeper, audit: audit}
	for _, op := range operations {
		serve := func(w http.ResponseWriter, r *http.Request) { rt.serve(&op, w, r) }
		rt.mux.HandleFunc(op.route, serve)
		rt.mux.HandleFunc(strings.Replace(op.route, "/", "/v1/", 1), serve) // Flink's prefix
	}
	return rt
}

func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, pattern := rt.mux.Handler(r); pattern == "" {
		w = unrouted{w, r}
	}
	rt.mux.ServeHTTP(w, r)
}

// unrouted turns the response of http.ServeMux for an unknown route into an error of the API.
type unrouted struct {
	http.ResponseWriter
	r *http.Request
}

func (u unrouted) WriteHeader(status int) {
	code := api.NoRoute
	if status == http.StatusMethodNotAllowed {
		code = api.MethodNotAllowed
	}
	api.Errorf(code, "there is no route %s %s: /openapi.json lists them", u.r.Method, u.r.URL.Path).Write(u.ResponseWriter)
}

func (unrouted) Write(b []byte) (int, error) { return len(b), nil }

// serve finds out who asks, and records the outcome of their request.
func (rt *router) serve(op *operation, w http.ResponseWriter, r *http.Request) {
	if err := rt.checkSite(r); err != nil {
		err.Write(w)
		return
	}
	said := tokenOf(r)
	authenticate := func() (token.Caller, error) { return rt.keeper.Who(said) }
	if apply, ok := actorOf(r); ok {
		authenticate = apply.Who
	}
	var who token.Caller
	if op.role != token.Anyone {
		var err error
		if who, err = authenticate(); err != nil {
			rt.audit.stranger(r)
			w.Header().Set("WWW-Authenticate", challenge(r))
			api.Errorf(api.Unauthenticated, "%w, and this needs the role %s: pass a token with --token or WEIR_TOKEN, "+
				"or the cluster secret with --secret-file; with single sign-on, run weir login", err, op.role).Write(w)
			return
		}
	}
	ctx, end := rt.whileUnchanged(token.WithCaller(r.Context(), who), authenticate, who)
	defer end()
	r = r.WithContext(ctx)
	run := func(r *http.Request) *api.Error { return op.run(w, r, who) }
	var err *api.Error
	if op.audited() && rt.audit != nil {
		err = rt.audit.record(r, run)
	} else {
		err = run(r)
	}
	if err != nil {
		err.Write(w)
	}
}

// whileUnchanged returns a context that ends soon after a credential stops giving its holder the same role and groups.
func (rt *router) whileUnchanged(
	ctx context.Context, authenticate func() (token.Caller, error), who token.Caller,
) (_ context.Context, end func()) {
	if who.Role == token.Anyone || rt.keeper.Secret == "" {
		return ctx, func() {}
	}
	return conns.WhileAllowed(ctx, func() error {
		now, err := authenticate()
		if err == nil && (now.Role != who.Role || !slices.Equal(now.Groups, who.Groups)) {
			return errors.New("your role or your groups have changed: send the request again")
		}
		return err
	})
}

// run applies the operation's role, body limit and view around its handler.
func (op *operation) run(w http.ResponseWriter, r *http.Request, who token.Caller) *api.Error {
	if !who.Role.Allows(op.role) {
		return api.Errorf(api.Forbidden, "%s has the role %s, and this needs the role %s: ask an admin of the cluster for a token that has it", who.Name, who.Role, op.role)
	}
	limit := cmp.Or(op.maxBytes, maxBodyBytes)
	if r.ContentLength > limit {
		return tooLarge(limit)
	}
	r.Body = http.MaxBytesReader(w, r.Body, limit)
	show, redacted := view(everything), op.role != token.Anyone && !seesData(who)
	if redacted {
		if show = op.viewer; show == nil {
			show = fields{}.view
		}
	}
	err := op.serve(w, r, show)
	if err == nil {
		return nil
	}
	if cause := conns.Withdrawn(r.Context()); cause != nil {
		return api.Errorf(api.Unauthenticated, "the request was interrupted: %w", cause)
	}
	failure := op.classify(err)
	if redacted && failure.Code.Status() >= http.StatusInternalServerError { // other errors are about the request
		return api.Errorf(failure.Code, "the request failed: %s", hidden)
	}
	return failure
}

var crossOrigin = http.NewCrossOriginProtection()

// checkSite refuses what a browser sends for another site's page. A browser may run where a cluster without
// authentication can be reached.
func (rt *router) checkSite(r *http.Request) *api.Error {
	if err := crossOrigin.Check(r); err != nil {
		return api.Errorf(api.CrossSite, "this request comes from another page: %w", err)
	}
	if rt.keeper.Secret != "" || !fromBrowser(r.Header) {
		return nil
	}
	host := strings.ToLower(r.Host)
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	if ip := net.ParseIP(strings.Trim(host, "[]")); host == "localhost" || strings.HasSuffix(host, ".localhost") || ip != nil {
		return nil
	}
	return api.Errorf(api.CrossSite, "this cluster has no authentication, so it answers browsers only at localhost or an IP address, not at %s: start it with --secret-file", host)
}

// fromBrowser reports whether a browser may have sent a request. Programs may use any host name, but a page must not,
// because its author can point that name at this machine (DNS rebinding).
//
// Over plain HTTP a browser sends no Sec-Fetch headers, and it sends no Origin with a GET. A page can also suppress
// Referer and replace User-Agent, which leaves Accept-Language. Node.js sends that too, but with a Sec-Fetch-Mode, which
// no page can add. PowerShell calls itself Mozilla.
func fromBrowser(h http.Header) bool {
	has := func(name string) bool { return len(h.Values(name)) > 0 }
	agent := h.Get("User-Agent")
	return has("Sec-Fetch-Site") || has("Origin") || has("Referer") ||
		has("Accept-Language") && !has("Sec-Fetch-Mode") ||
		strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/")
}

// tokenOf returns the token of a request. Programs send it as a bearer token, and browsers as the password of any user.
// The console sends a session cookie instead.
func tokenOf(r *http.Request) string {
	if bearer, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return bearer
	}
	if _, password, ok := r.BasicAuth(); ok {
		return password
	}
	if c, err := r.Cookie(sessionCookie(r)); err == nil {
		return c.Value
	}
	return ""
}

// challenge makes a browser ask for a password where a person went to an address. The console asks by itself.
func challenge(r *http.Request) string {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" && mode != "navigate" {
		return `Bearer realm="weir"`
	}
	return `Basic realm="weir", charset="UTF-8"`
}

// caller returns who sent a request.
func caller(r *http.Request) token.Caller {
	who, _ := token.CallerOf(r.Context())
	return who
}
