package api

import "context"

// A SignOnRequest begins a login through the cluster's OpenID provider.
type SignOnRequest struct {
	Port int `json:"port,omitempty" doc:"The web console passes the provider's answer on to this port of 127.0.0.1."`
}

// A SignOn is a login that has begun. It is empty if the cluster has no single sign-on.
type SignOn struct {
	URL      string `json:"url,omitempty" doc:"Where the browser goes. It is missing without single sign-on."`
	State    string `json:"state,omitempty" doc:"Ignore an answer whose parameter state differs from this."`
	Verifier string `json:"verifier,omitempty" doc:"The secret that is needed to finish this login."`
}

// A SignOnCode finishes a login.
type SignOnCode struct {
	Code     string `json:"code" required:"true" doc:"The parameter code of the provider's answer."`
	Verifier string `json:"verifier" required:"true"`
	Cookie   bool   `json:"cookie,omitempty" doc:"Return the session as a cookie, and not in the body."`
}

// A Session is a finished login.
type Session struct {
	Name  string `json:"name"`
	Role  Role   `json:"role"`
	Token string `json:"token,omitempty" doc:"It works like an access token for 12 hours."`
}

// BeginSignOn returns where a browser logs in.
func (c *Client) BeginSignOn(ctx context.Context, r SignOnRequest) (SignOn, error) {
	return call[SignOn](ctx, c, to("POST", "/sign-on").withBody(r))
}

// FinishSignOn exchanges the provider's code for a session.
func (c *Client) FinishSignOn(ctx context.Context, code SignOnCode) (Session, error) {
	return call[Session](ctx, c, to("POST", "/sign-on/finish").withBody(code))
}
