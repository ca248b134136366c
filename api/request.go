package api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
)

// A request is one call of an operation.
type request struct {
	method, path string
	json         any       // the body, or nil
	stream       io.Reader // in place of json; it can be sent only once
	header       http.Header
	keepOpen     bool // the caller reads and closes the body of a successful response
}

// to returns a request. Each {} in the pattern stands for the next segment.
func to(method, pattern string, segments ...any) request {
	for _, s := range segments {
		text := url.PathEscape(fmt.Sprint(s))
		if text == "." || text == ".." { // which a server would resolve to another route
			text = strings.ReplaceAll(text, ".", "%2E")
		}
		pattern = strings.Replace(pattern, "{}", text, 1)
	}
	return request{method: method, path: pattern}
}

// withQuery adds the fields of a struct that are not zero as query parameters.
func (r request) withQuery(params any) request {
	query := url.Values{}
	for field, value := range reflect.ValueOf(params).Fields() {
		if !value.IsZero() || field.Tag.Get("required") == "true" {
			query.Set(field.Tag.Get("query"), fmt.Sprint(reflect.Indirect(value)))
		}
	}
	if len(query) > 0 {
		r.path += "?" + query.Encode()
	}
	return r
}

func (r request) withBody(body any) request {
	r.json = body
	return r
}

// A response is a successful one.
type response struct {
	host   string
	header http.Header
	body   []byte
	open   io.ReadCloser // in place of body, for request.keepOpen
}

func (r response) decode(v any) error {
	if err := json.Unmarshal(r.body, v); err != nil {
		return &Error{Code: NotJobManager, Message: r.host + " does not answer as a job manager does", Status: http.StatusOK, cause: err}
	}
	return nil
}

// call sends a request and decodes its response.
func call[T any](ctx context.Context, c *Client, r request) (v T, err error) {
	resp, err := c.send(ctx, r)
	if err == nil {
		err = resp.decode(&v)
	}
	return v, err
}

// do is call for an operation whose response is empty.
func (c *Client) do(ctx context.Context, r request) error {
	_, err := call[struct{}](ctx, c, r)
	return err
}

// text is call for an operation that responds with text.
func (c *Client) text(ctx context.Context, r request) (string, error) {
	resp, err := c.send(ctx, r)
	return string(resp.body), err
}

// send sends a request to the current job manager, and then to the others for as long as that is safe.
func (c *Client) send(ctx context.Context, r request) (resp response, err error) {
	first := int(c.current.Load())
	var leaderless error
	for n := range c.urls {
		server := (first + n) % len(c.urls)
		resp, err = c.sendTo(ctx, c.urls[server], r)
		if errors.Is(err, Unavailable) {
			leaderless = err
		}
		lost := errors.Is(err, Unavailable) || errors.Is(err, NoResponse)
		if again := errors.Is(err, Unreachable) && r.stream == nil || lost && r.method == http.MethodGet; !again {
			c.current.CompareAndSwap(int64(first), int64(server)) // a slow request must not undo a later choice
			return resp, err
		}
	}
	return resp, cmp.Or(leaderless, err)
}

func (c *Client) sendTo(ctx context.Context, server *url.URL, r request) (response, error) {
	body, mediaType := r.stream, "application/octet-stream"
	if r.json != nil {
		b, err := json.Marshal(r.json)
		if err != nil {
			return response{}, Wrap(InvalidRequest, err)
		}
		body, mediaType = bytes.NewReader(b), "application/json"
	}
	var connected, answered atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { connected.Store(true) },
		GotFirstResponseByte: func() { answered.Store(true) },
	})
	req, err := http.NewRequestWithContext(traced, r.method, server.String()+r.path, body)
	if err != nil {
		return response{}, Wrap(InvalidRequest, err)
	}
	maps.Copy(req.Header, r.header)
	if body != nil {
		req.Header.Set("Content-Type", mediaType)
	}
	req.Header.Set("User-Agent", "weir")
	req.Header.Set(CredentialsHeader, maskCredentials)
	if ctx.Value(credentialsKey{}) != nil {
		req.Header.Set(CredentialsHeader, IncludeCredentials)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return response{}, cmp.Or(ctx.Err(), transportError(server.Host, errors.Unwrap(err), connected.Load(), answered.Load()))
	}
	if r.keepOpen && resp.StatusCode < http.StatusBadRequest {
		return response{host: server.Host, header: resp.Header, open: resp.Body}, nil
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return response{}, cmp.Or[error](ctx.Err(), Errorf(NoResponse, "the job manager at %s broke off its answer: %w", server.Host, err))
	}
	if resp.StatusCode >= http.StatusBadRequest {
		return response{}, responseError(server, r, resp, b)
	}
	return response{host: server.Host, header: resp.Header, body: b}, nil
}

// transportError classifies a request that got no response, by how far it came.
func transportError(host string, err error, connected, answered bool) error {
	untrusted, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, broken := errors.AsType[interface {
		error
		Timeout() bool // as all errors of a connection have
	}](err)
	switch {
	case isUntrusted:
		return Errorf(UntrustedCertificate, "the certificate of %s is not accepted: %w", host, untrusted.Err)
	case !connected:
		cause := err // without the layers that repeat the address
		if call, ok := errors.AsType[*os.SyscallError](err); ok {
			cause = call.Err
		}
		return &Error{Code: Unreachable, Message: fmt.Sprintf("no job manager answers at %s (%v)", host, cause), cause: err}
	case answered && !broken && !errors.Is(err, io.ErrUnexpectedEOF):
		return Errorf(NotHTTP, "%s sends no valid HTTP response: %w", host, err)
	}
	return Errorf(NoResponse, "the job manager at %s went away before it answered, and may or may not have done it: %w", host, err)
}

// responseError reads an error response, which may also be that of a proxy.
func responseError(server *url.URL, r request, resp *http.Response, body []byte) *Error {
	var said ErrorBody
	ours := json.Unmarshal(body, &said) == nil && len(said.Errors) > 0
	e := &Error{Code: said.Code, Message: strings.Join(said.Errors, "; "), Position: said.Position, Status: resp.StatusCode}
	switch {
	case ours && said.Code != "":
	case ours:
		e.Code = codeOf(e.Status)
	case e.Status == http.StatusBadRequest && server.Scheme == "http" && !resp.ProtoAtLeast(1, 1): // as Go's TLS server responds
		e.Code, e.Message = TLSRequired, server.Host+" speaks TLS"
	case e.Status == http.StatusServiceUnavailable:
		e.Code, e.Message = Unavailable, server.Host+" answers "+resp.Status
	default:
		e.Code, e.Message = NotJobManager, server.Host+" answers "+resp.Status
	}
	return e
}
