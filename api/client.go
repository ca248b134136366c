package api

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/webclient"
)

// Options configures a Client. A zero field means its default.
type Options struct {
	// Addresses are those of the cluster's job managers, as HOST:PORT or as a URL. One is required.
	Addresses []string
	// Token is an access token or the cluster secret.
	Token string
	// TLS makes the client use HTTPS for every address.
	TLS *tls.Config
	// Timeout limits each request to one job manager. There is none by default, because a savepoint takes long.
	Timeout time.Duration
	// Patience is how long Connect waits for a job manager; 10 s.
	Patience time.Duration
	// Transport replaces the client's own, which uses TLS and the proxy variables of the environment.
	Transport http.RoundTripper
}

// A Client calls the REST API of a cluster. Any job manager serves every request, so the client stays with one until
// it fails. It then sends the request to the others if that is safe: if the request only reads, or was not delivered.
//
// The methods return an *Error, or the error of their context.
type Client struct {
	token string
	*servers
}

// servers is what the clients of one cluster share.
type servers struct {
	urls     []*url.URL
	current  atomic.Int64 // index into urls
	http     *http.Client
	patience time.Duration
}

// NewClient returns a client. It makes no request.
func NewClient(o Options) (*Client, error) {
	if len(o.Addresses) == 0 {
		return nil, errors.New("api: Options.Addresses is empty")
	}
	if o.Transport == nil {
		o.Transport = &http.Transport{TLSClientConfig: o.TLS, Proxy: http.ProxyFromEnvironment}
	}
	if o.Patience == 0 {
		o.Patience = 10 * time.Second
	}
	s := &servers{patience: o.Patience, http: &http.Client{Transport: o.Transport, CheckRedirect: webclient.CheckRedirect, Timeout: o.Timeout}}
	for _, address := range o.Addresses {
		host, secure := strings.CutPrefix(strings.TrimSpace(address), "https://")
		scheme := "http://"
		if secure || o.TLS != nil {
			scheme = "https://"
		}
		u, err := url.Parse(scheme + strings.TrimSuffix(strings.TrimPrefix(host, "http://"), "/"))
		if err != nil {
			return nil, fmt.Errorf("address %q: want HOST:PORT: %w", address, err)
		}
		s.urls = append(s.urls, u)
	}
	return &Client{o.Token, s}, nil
}

// WithToken returns a client for another user. It shares the connections of c.
func (c *Client) WithToken(token string) *Client { return &Client{token, c.servers} }

// Address returns the HOST:PORT of the job manager that gets the next request.
func (c *Client) Address() string { return c.urls[c.current.Load()].Host }

// Connect finds a job manager that responds and knows a leader. It waits for an election and for job managers that
// hang, up to Options.Patience. It does not check the token. Calling it is optional.
func (c *Client) Connect(ctx context.Context) error {
	soon, cancel := context.WithTimeout(ctx, c.patience)
	defer cancel()
	var leaderless error // says more than that other job managers are down
	for {
		var err error
		again := false
		for i := range c.urls {
			if err = c.probe(soon, i); err == nil {
				c.current.Store(int64(i))
				return nil
			}
			if errors.Is(err, Unavailable) {
				leaderless = err
			}
			again = again || errors.Is(err, Unavailable) || errors.Is(err, context.DeadlineExceeded)
		}
		switch {
		case again && clock.Sleep(soon, clock.Wall(), 200*time.Millisecond) == nil:
		case ctx.Err() != nil:
			return ctx.Err()
		case leaderless != nil:
			return leaderless
		case errors.Is(err, context.DeadlineExceeded):
			return Errorf(NoResponse, "%s says nothing for %v", c.urls[len(c.urls)-1].Host, c.patience)
		default:
			return err
		}
	}
}

// probe checks one job manager. One that hangs must not use up the time of the others.
func (c *Client) probe(ctx context.Context, server int) error {
	ctx, cancel := context.WithTimeout(ctx, c.patience/time.Duration(2*len(c.urls)-1))
	defer cancel()
	resp, err := c.sendTo(ctx, c.urls[server], request{method: http.MethodGet, path: "/overview"})
	if errors.Is(err, Unauthenticated) {
		return nil // the operation that follows names the role that it needs
	}
	if err != nil {
		return err
	}
	return resp.decode(new(struct{}))
}

// leadersAsked is how many leaders in a row AcrossLeaders tries.
const leadersAsked = 5

// AcrossLeaders calls send again if the leader is lost during it, once there is a new leader. Use it for requests that
// can safely be repeated, such as CopySavepoint.
func (c *Client) AcrossLeaders(ctx context.Context, send func() error) error {
	for asked := 1; ; asked++ {
		err := send()
		lost := errors.Is(err, Unavailable) || errors.Is(err, NoResponse) || errors.Is(err, Unreachable)
		if !lost || asked == leadersAsked || c.Connect(ctx) != nil {
			return err
		}
	}
}
