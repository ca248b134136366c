package driver

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/webclient"
)

const (
	shortestRest = time.Second
	longestRest  = time.Minute
	firstTries   = 5 // before anything was ever read: the address may be wrong
)

// A poller asks a server.
type poller struct {
	*reader
	client  *http.Client
	tokens  *webrequest.Tokens // nil without OAuth 2.0
	tracker *tracker           // nil without an incremental cursor
	limit   int64
	known   bool // the server has answered once

	visited map[[sha256.Size]byte]bool // hashes of the addresses that this poll has read

	full       fullPage
	noItemsYet bool // as in a position
}

// A page is what a server answered.
type page struct {
	status int
	header http.Header
	body   []byte
	fault  error // the body is of no use

	redirected  *url.URL // where the response came from; nil without a redirect
	conditional bool     // the request allowed the answer 304
	doc         any      // the body as JSON, if an option needs it
	items       [][]byte

	more, moreKnown bool // whether the response announces another page, and whether it tells at all
}

func newPoller(r *reader) (*poller, error) {
	p := &poller{reader: r, limit: r.Size("max_bytes"), known: r.at.Tick != 0, visited: map[[sha256.Size]byte]bool{}}
	p.noItemsYet = p.items != nil && (r.at.Tick == 0 || r.at.NoItemsYet)
	p.client = &http.Client{Timeout: r.Span("timeout"), Transport: http.DefaultTransport.(*http.Transport).Clone(), CheckRedirect: webclient.CheckRedirect}
	p.tokens = tokensOf(r.Set)
	if r.incremental != nil {
		p.tracker = &tracker{incremental: r.incremental, log: r.env.Log}
		p.tracker.index(r.at.Cursor)
	}
	return p, nil
}

func tokensOf(o option.Set) *webrequest.Tokens {
	return webrequest.NewTokens(o.Text("token_url"), o.Secret("client_id"), o.Secret("client_secret"), strings.Fields(o.Text("scopes")))
}

// fetch asks until the server answers.
func (p *poller) fetch(at position) (*page, error) {
	defer p.client.CloseIdleConnections()
	policy, retries := retry.Policy{First: shortestRest, Max: longestRest}, int(p.Whole("retries"))
	if retries > 0 {
		policy = retry.Spread(retries, p.Span("retry_within"))
	}
	loop := policy.Start(p.clock)
	for {
		got, err := p.once(at)
		wait := time.Duration(0)
		if err == nil {
			if wait, err = p.accept(at, got); err == nil {
				p.known = true
				p.env.Requests.Report("the HTTP server", nil)
				return got, nil
			}
			err = fmt.Errorf("%s: %w", at.Page, err)
		}
		if p.ctx.Err() != nil {
			return nil, errClosed
		}
		fatal := errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(*refused)) || errors.Is(err, webclient.ErrRedirect) ||
			errors.Is(err, webrequest.ErrClientRefused)
		if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
			fatal = true
		}
		p.env.Requests.Report("the HTTP server", err)
		try := loop.Try()
		if retries > 0 && (fatal || loop.Last()) {
			return nil, &gaveUp{fmt.Errorf("%w (tried %d times)", err, try)}
		}
		if retries == 0 && (fatal || try >= firstTries && (!p.known || errors.As(err, new(*errorPage)))) {
			return nil, err
		}
		p.ask(false)
		wait = max(wait, loop.Pause())
		p.env.Count("http_retries_total", 1)
		p.env.Log.Warn("http source: the server is asked again", "tries", try, "in", wait, "reason", err)
		if loop.WaitAtLeast(p.ctx, wait) != nil {
			return nil, errClosed
		}
	}
}

// accept parses a response, or says why it is not a page and how long to wait before the next try.
func (p *poller) accept(at position, got *page) (wait time.Duration, err error) {
	if got.status == http.StatusNotModified && got.conditional || p.pastLastPage(at, got.status) {
		got.fault = nil
		return 0, nil
	}
	wait, err = refusal(got, p.clock.Now())
	if err != nil {
		if at.More {
			err = fmt.Errorf("the previous page announced more, but %w", err)
		}
		return wait, err
	}
	if err = p.parse(got); err == nil {
		err = p.findMore(at, got)
	}
	if err == nil {
		err = p.checkComplete(at, got)
	}
	return webrequest.RetryAfter(got.header, p.clock.Now()), err
}

// gaveUp is the fault of a reading that is not made any more.
type gaveUp struct{ error }

func (g *gaveUp) Unwrap() error { return g.error }

// refused is an answer that another try does not change.
type refused struct {
	text   string
	status int    // 0 if there is no response
	body   []byte // of the response
}

func (r *refused) Error() string { return r.text }

// refusal says why an answer is none, and how long the server wants to be left alone.
func refusal(got *page, now time.Time) (wait time.Duration, err error) {
	text := fmt.Sprintf("%d %s", got.status, http.StatusText(got.status))
	switch s := got.status; {
	case s >= 200 && s < 300:
		return 0, nil
	case webrequest.Transient(s):
		return webrequest.RetryAfter(got.header, now), fmt.Errorf("it answers %s", text)
	case s == http.StatusUnauthorized || s == http.StatusForbidden:
		text += ": set bearer, user with password, token_url or the header it wants, or correct the credentials"
	}
	body := secret.Redact(string(got.body)) // before it is cut, or half a secret would stay
	if said := strings.TrimSpace(body[:min(len(body), 200)]); said != "" {
		text += fmt.Sprintf(" (%q)", said)
	}
	return 0, &refused{"it answers " + text, got.status, got.body}
}

// once asks once.
func (p *poller) once(at position) (_ *page, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", at.Page, err)
		}
	}()
	req, err := p.request(at)
	if err != nil {
		return nil, &refused{text: err.Error()}
	}
	res, err := p.tokens.Do(p.ctx, p.client, req)
	if e, ok := errors.AsType[*url.Error](err); ok && e.Error() == err.Error() {
		err = e.Err // its address is said already
	}
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, p.limit+1))
	if err != nil {
		return nil, fmt.Errorf("the answer ended early: %w", err)
	}
	got := &page{status: res.StatusCode, header: res.Header, body: body}
	got.conditional = req.Header.Get("If-None-Match") != "" || req.Header.Get("If-Modified-Since") != ""
	if res.Request.Response != nil {
		got.redirected = res.Request.URL
	}
	if int64(len(body)) > p.limit {
		got.body, got.fault = body[:min(p.limit, 1<<10)], fmt.Errorf("the answer has more than %d bytes: ask for smaller pages, or set max_bytes", p.limit)
	} else if p.format() == "avro" {
		got.body = body
	} else if got.body, err = webrequest.UTF8(got.header, body); err != nil {
		got.fault = err
	}
	return got, nil
}

func (p *poller) request(at position) (*http.Request, error) {
	body, err := p.requestBody(at)
	if err != nil {
		return nil, err
	}
	method := http.MethodGet
	if body != "" || p.Text("content_type") != "" {
		method = http.MethodPost
	}
	address := at.Page
	for name, value := range p.Secrets("parameter.") {
		address = webclient.WithParameter(address, name, value.Reveal())
	}
	req, err := http.NewRequestWithContext(p.ctx, method, address, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	authorize(req, p.Set)
	if req.Header.Get("User-Agent") == "" {
		req.Header.Set("User-Agent", "weir")
	}
	if accept := listFormats[p.format()]; accept != "" && req.Header.Get("Accept") == "" {
		req.Header.Set("Accept", accept)
	}
	if p.env.Connector.Format == "json" && req.Header.Get("Accept") == "" {
		req.Header.Set("Accept", "application/json")
	}
	if t := p.Text("content_type"); t != "" {
		req.Header.Set("Content-Type", t)
	}
	if !p.paged() && p.Switch("only_changed") {
		if at.Tag != "" {
			req.Header.Set("If-None-Match", at.Tag)
		}
		if at.Modified != "" {
			req.Header.Set("If-Modified-Since", at.Modified)
		}
	}
	return req, nil
}
