package api

import (
	"context"
	"time"
)

// A Role is what a user may do: viewer, analyst, operator, submitter or admin. Each includes those before it.
type Role string

// Me says who the caller is.
type Me struct {
	Name  string `json:"name,omitempty" doc:"It is missing if the cluster has no authentication."`
	Role  Role   `json:"role"`
	Known *bool  `json:"known,omitempty" doc:"Whether a token or a user has the name of the parameter, if that was given."`

	ID      string   `json:"id,omitempty" doc:"It is never reused. The cluster secret and tokens that are older than IDs have none."`
	Groups  []string `json:"groups,omitempty" doc:"Those of a user of single sign-on."`
	KnownID string   `json:"known_id,omitempty" doc:"The ID that belongs to the name of the parameter."`

	SignedPacks bool `json:"signed_packs,omitempty" doc:"The cluster runs only signed packs."`
}

// MeParams are the parameters of Me.
type MeParams struct {
	Name string `query:"name" doc:"Also say whether a token or a user has this name."`
}

// Tokens lists the access tokens.
type Tokens struct {
	Tokens []Token `json:"tokens" nullable:"false"`
}

// A Token describes an access token, without its secret.
type Token struct {
	Name    string    `json:"name"`
	Role    Role      `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero" doc:"It is missing if the token never expires."`

	SingleSignOn bool `json:"single_sign_on,omitempty" doc:"This is a user of the OpenID provider, who has only sessions."`
}

// A Rotation is both the request and the response of RotateToken.
type Rotation struct {
	Overlap time.Duration `json:"overlap_ns,omitempty" doc:"How long the old token stays valid. By default it ends at once."`
	For     time.Duration `json:"for_ns,omitempty" doc:"How long the new token is valid. By default as long as the old one was."`
	Role    Role          `json:"role,omitempty" enum:"viewer,operator,submitter,admin" doc:"A new role for both tokens."`
	Token   string        `json:"token,omitempty" readOnly:"true" doc:"The secret, which is shown only this once."`
}

// A NewToken is both the request and the response of CreateToken.
type NewToken struct {
	Name  string        `json:"name" required:"true"`
	Role  Role          `json:"role" required:"true" enum:"viewer,operator,submitter,admin"`
	For   time.Duration `json:"for_ns,omitempty" doc:"How long it is valid. By default it never expires."`
	Token string        `json:"token,omitempty" readOnly:"true" doc:"The secret, which is shown only this once."`

	Warning string `json:"warning,omitempty" readOnly:"true" doc:"What it does not inherit from an earlier token."`
}

// An AuditLog has the newest entries of the audit log, newest last.
type AuditLog struct {
	Changes  []AuditEntry `json:"changes" nullable:"false"`
	Warning  string       `json:"warning,omitempty" doc:"Why entries may be missing."`
	Filtered bool         `json:"filtered,omitempty" doc:"Parameters were applied."`
	Next     string       `json:"next,omitempty" doc:"The parameter until that finds older entries, if there may be some."`
}

// AuditParams select entries of the audit log.
type AuditParams struct {
	Since  string `query:"since" doc:"The earliest time: in RFC 3339, a day in UTC, or an age such as 30d."`
	Until  string `query:"until" doc:"The first time that is left out, in the same forms."`
	User   string `query:"user" doc:"The name or the ID of who did it."`
	Object string `query:"object" doc:"The name of a table, a database, a topic, a job or another object."`
}

// An AuditEntry records a request other than a GET, a read, a grant or a drop, and its result. It has no secrets.
type AuditEntry struct {
	At     time.Time         `json:"at"`
	Who    string            `json:"who"`
	Role   Role              `json:"role"`
	From   string            `json:"from" doc:"The caller's address."`
	What   string            `json:"what" doc:"The method and the path, or an action and its object."`
	With   map[string]string `json:"with,omitempty" doc:"Selected arguments."`
	Status int               `json:"status" doc:"The HTTP status."`
	Error  string            `json:"error,omitempty"`
	UserID string            `json:"user_id,omitempty" doc:"It tells apart the holders of a name."`
}

// Me says who the caller is.
func (c *Client) Me(ctx context.Context, p MeParams) (Me, error) {
	return call[Me](ctx, c, to("GET", "/me").withQuery(p))
}

// LogIn records a login in the audit log. The session cookie of its response is for browsers.
func (c *Client) LogIn(ctx context.Context) error {
	return c.do(ctx, to("POST", "/session"))
}

// LogOut ends the session that is the client's token. An access token stays valid.
func (c *Client) LogOut(ctx context.Context) error {
	return c.do(ctx, to("DELETE", "/session"))
}

// Tokens lists the access tokens.
func (c *Client) Tokens(ctx context.Context) (Tokens, error) {
	return call[Tokens](ctx, c, to("GET", "/tokens"))
}

// CreateToken creates an access token.
func (c *Client) CreateToken(ctx context.Context, t NewToken) (NewToken, error) {
	return call[NewToken](ctx, c, to("POST", "/tokens").withBody(t))
}

// RotateToken replaces an access token with one that keeps its grants and DAGs.
func (c *Client) RotateToken(ctx context.Context, name string, r Rotation) (Rotation, error) {
	return call[Rotation](ctx, c, to("POST", "/tokens/{}/rotate", name).withBody(r))
}

// RevokeToken revokes an access token.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return c.do(ctx, to("DELETE", "/tokens/{}", name))
}

// ReleaseName is RevokeToken that also lets another user of single sign-on take the name.
func (c *Client) ReleaseName(ctx context.Context, name string) error {
	return c.do(ctx, to("DELETE", "/user-names/{}", name))
}

// AuditLog returns the newest entries of the audit log.
func (c *Client) AuditLog(ctx context.Context) (AuditLog, error) {
	return c.SearchAuditLog(ctx, AuditParams{})
}

// SearchAuditLog returns the newest entries of the audit log that match.
func (c *Client) SearchAuditLog(ctx context.Context, p AuditParams) (AuditLog, error) {
	return call[AuditLog](ctx, c, to("GET", "/audit").withQuery(p))
}
