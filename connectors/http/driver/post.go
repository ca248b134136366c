package driver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

const mostSaid = 16 << 20 // bytes of an answer

// A poster sends batches whose checkpoint is complete.
type poster struct {
	option.Set
	env    spi.Env
	client *http.Client
	tokens *webrequest.Tokens // nil without OAuth 2.0
}

func newPoster(env spi.Env, o option.Set) *poster {
	o = o.In(env)
	return &poster{Set: o, env: env, tokens: tokensOf(o), client: &http.Client{
		Timeout:       o.Span("timeout"),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // a POST would become a GET
	}}
}

// close ends idle connections.
func (p *poster) close() error {
	p.client.CloseIdleConnections()
	return nil
}

func (p *poster) contentType() string {
	if p.Has("body_column") {
		return cmp.Or(p.Text("content_type"), "text/plain; charset=utf-8")
	}
	return cmp.Or(p.Text("content_type"), "application/json")
}

// post sends a batch.
func (p *poster) post(ctx context.Context, key string, body []byte) error {
	_, err := p.exchange(ctx, p.Secret("url").Reveal(), p.contentType(), key, body)
	return err
}

// exchange sends a body and returns the answer. An error of class spi.ErrStop is one that another try does not change.
func (p *poster) exchange(ctx context.Context, url, kind, key string, body []byte) ([]byte, error) {
	var reached atomic.Bool // the client tries again by itself: its last error alone does not tell
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { reached.Store(true) }})
	req, err := http.NewRequestWithContext(traced, cmp.Or(p.Text("method"), http.MethodPost), url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", "weir")
	req.Header.Set("Content-Type", kind)
	req.Header.Set("Idempotency-Key", key)
	authorize(req, p.Set)
	res, err := p.tokens.Do(ctx, p.client, req)
	if errors.Is(err, webrequest.ErrClientRefused) {
		return nil, fmt.Errorf("%w: %w", err, spi.ErrStop)
	}
	if err != nil && !reached.Load() {
		return nil, fmt.Errorf("%w: %w", spi.ErrNotSent, err)
	}
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	said, err := io.ReadAll(io.LimitReader(res.Body, mostSaid))
	if err != nil {
		return nil, fmt.Errorf("the answer ended early: %w", err)
	}
	wall := clock.Wall()
	wait, err := refusal(&page{status: res.StatusCode, header: res.Header, body: said}, wall.Now())
	if errors.As(err, new(*refused)) {
		return nil, fmt.Errorf("%w: %w", err, spi.ErrStop)
	}
	if wait > 0 {
		return nil, cmp.Or(clock.Sleep(ctx, wall, min(wait, longestRest)), err)
	}
	return said, err
}
