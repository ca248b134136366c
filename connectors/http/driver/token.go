package driver

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// A tokenCache holds the OAuth 2.0 token of one poller. The token is set on the first request only, so that the
// redirect policy decides where it goes from there.
type tokenCache struct {
	config clientcredentials.Config
	client *http.Client
	token  *oauth2.Token // nil before the first request and after a 401
}

// authorize adds the token to a request. It fetches a new one if there is none or if it has expired.
func (c *tokenCache) authorize(req *http.Request) error {
	if !c.token.Valid() {
		token, err := c.config.Token(context.WithValue(req.Context(), oauth2.HTTPClient, c.client))
		if no, ok := errors.AsType[*oauth2.RetrieveError](err); ok && no.Response != nil && no.Response.StatusCode >= 400 && !transient(no.Response.StatusCode) {
			return &refused{text: fmt.Sprintf("token_url refuses the client: check client_id, client_secret and scopes: %v", err)}
		}
		if err != nil {
			return fmt.Errorf("token_url gives no token: %w", err)
		}
		c.token = token
	}
	c.token.SetAuthHeader(req)
	return nil
}
