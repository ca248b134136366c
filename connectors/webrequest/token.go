package webrequest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/weirstream/weir/internal/secret"
)

// ErrClientRefused reports OAuth 2.0 credentials for which no token is issued. Retrying does not help.
var ErrClientRefused = errors.New("token_url refuses the client: check client_id, client_secret and scopes")

// Tokens caches the OAuth 2.0 token of a client. A nil Tokens sends requests without one.
type Tokens struct {
	config                 clientcredentials.Config // without the credentials
	clientID, clientSecret secret.Value

	mu    sync.Mutex // guards config and token, and is held while one is fetched
	token *oauth2.Token
}

// NewTokens returns the cache for client credentials, or nil if tokenURL is empty.
func NewTokens(tokenURL string, clientID, clientSecret secret.Value, scopes []string) *Tokens {
	if tokenURL == "" {
		return nil
	}
	config := clientcredentials.Config{TokenURL: tokenURL, Scopes: scopes}
	return &Tokens{config: config, clientID: clientID, clientSecret: clientSecret}
}

// Do sends a request, and sends it once more with a new token if it gets status 401. The client's redirect policy
// decides where the token goes from there. Tokens are fetched under ctx, so that a trace of req does not see them.
func (t *Tokens) Do(ctx context.Context, client *http.Client, req *http.Request) (*http.Response, error) {
	if t == nil {
		return client.Do(req)
	}
	var rejected *oauth2.Token
	for {
		token, err := t.Current(ctx, client, rejected)
		try := req.Clone(req.Context())
		if err == nil && req.GetBody != nil {
			try.Body, err = req.GetBody()
		}
		if err != nil {
			return nil, err
		}
		token.SetAuthHeader(try)
		res, err := client.Do(try)
		if err != nil || res.StatusCode != http.StatusUnauthorized || rejected != nil {
			return res, err
		}
		res.Body.Close()
		rejected = token
	}
}

// Current returns a token that has not expired and is not the rejected one.
func (t *Tokens) Current(ctx context.Context, client *http.Client, rejected *oauth2.Token) (*oauth2.Token, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.token.Valid() && t.token != rejected {
		return t.token, nil
	}
	t.config.ClientID, t.config.ClientSecret = t.clientID.Reveal(), t.clientSecret.Reveal()
	token, err := t.config.Token(context.WithValue(ctx, oauth2.HTTPClient, client))
	t.config.ClientID, t.config.ClientSecret = "", ""
	if no, ok := errors.AsType[*oauth2.RetrieveError](err); ok && no.Response != nil && no.Response.StatusCode >= 300 && !Transient(no.Response.StatusCode) {
		return nil, fmt.Errorf("%w: %w", ErrClientRefused, err)
	}
	if err != nil {
		return nil, fmt.Errorf("token_url gives no token: %w", err)
	}
	t.token = token
	return token, nil
}
