// Package sso asks an OpenID provider who a user is, by the authorization code flow with PKCE.
//
// The user's program keeps the verifier between the two steps of a login, so they may reach different job managers. The
// provider's tokens are used once, and never leave this package.
//
// Concurrency: a Provider may be used from any goroutine. Durability: none.
package sso

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/weirstream/weir/cluster/token"
)

// A Provider is an OpenID provider at which the cluster is registered as a client.
type Provider struct {
	config     Config
	client     *http.Client
	discovered atomic.Pointer[oidc.Provider] // nil before the first login
}

// New checks a configuration. It sends no request, because a cluster must start while its provider is down.
func New(c Config) (*Provider, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	return &Provider{config: c, client: &http.Client{Timeout: 10 * time.Second}}, nil
}

func (p *Provider) discover(ctx context.Context) (*oidc.Provider, error) {
	if known := p.discovered.Load(); known != nil {
		return known, nil
	}
	found, err := oidc.NewProvider(oidc.ClientContext(ctx, p.client), p.config.Issuer)
	if err == nil {
		at := found.Endpoint()
		err = errors.Join(checkURL("authorization_endpoint", at.AuthURL), checkURL("token_endpoint", at.TokenURL))
	}
	if err != nil {
		return nil, fmt.Errorf("the OpenID provider %s cannot be used: %w", p.config.Issuer, err)
	}
	p.discovered.Store(found)
	return found, nil
}

func (p *Provider) oauth(remote *oidc.Provider) *oauth2.Config {
	scopes := append([]string{oidc.ScopeOpenID}, p.config.Scopes...)
	slices.Sort(scopes)
	c := &oauth2.Config{
		ClientID: p.config.ClientID, Endpoint: remote.Endpoint(), RedirectURL: p.config.ConsoleURL,
		Scopes: slices.Compact(scopes),
	}
	if p.config.ClientSecretFile == "" {
		c.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return c
}

// nonceOf ties an ID token to a verifier, so that a stolen code is useless even at a provider that ignores PKCE.
func nonceOf(verifier string) string { return oauth2.S256ChallengeFromVerifier("nonce " + verifier) }

// Begin returns where a browser logs in, and the secret that Identify needs. The provider then sends the browser to the
// web console with the state and a code.
func (p *Provider) Begin(ctx context.Context, state string) (url, verifier string, err error) {
	remote, err := p.discover(ctx)
	if err != nil {
		return "", "", err
	}
	verifier = oauth2.GenerateVerifier()
	url = p.oauth(remote).AuthCodeURL(state, oauth2.S256ChallengeOption(verifier), oidc.Nonce(nonceOf(verifier)))
	return url, verifier, nil
}

// Identify redeems a code. The user's role is token.Anyone if none of their groups has one. known has the IDs
// of the cluster's users by name.
func (p *Provider) Identify(
	ctx context.Context, code, verifier string, known map[string]string,
) (who token.Caller, err error) {
	remote, err := p.discover(ctx)
	if err != nil {
		return who, err
	}
	client := p.oauth(remote)
	client.ClientSecret, err = p.config.clientSecret()
	if err != nil {
		return who, err
	}
	ctx = oidc.ClientContext(ctx, p.client)
	tokens, err := client.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text may quote the client secret
		return who, fmt.Errorf("the OpenID provider answered %s with the error %q: log in again, or see its log",
			answer.Response.Status, answer.ErrorCode)
	}
	if err != nil {
		return who, fmt.Errorf("the OpenID provider did not redeem the code: %w", err)
	}
	all, err := p.verify(ctx, remote, tokens, verifier)
	if err != nil {
		return who, fmt.Errorf("the OpenID provider's ID token is refused: %w", err)
	}
	hasInfo := remote.UserInfoEndpoint() != ""
	if hasInfo && (all[p.config.NameClaim] == nil || all[p.config.GroupsClaim] == nil) {
		if err := all.addUserInfo(ctx, remote, tokens); err != nil {
			return who, fmt.Errorf("the OpenID provider's UserInfo cannot be used: %w", err)
		}
		hasInfo = false // it has nothing more to say
	}
	who, err = all.user(p.config)
	_, said := all.verified()
	hasAddress := p.config.NameClaim == "email" && known[who.Name] == who.ID // so this login gives them nothing new
	if err != nil || hasAddress && !said {
		return who, err
	}
	// Some providers say only in UserInfo whether the address is verified. Others refuse this client there, which
	// counts as not saying it. A provider that fails to answer has not said so yet.
	if hasInfo && !said && p.config.usesEmail() {
		if err := all.addUserInfo(ctx, remote, tokens); err != nil && !refusedForGood(err) {
			return token.Caller{}, fmt.Errorf("the OpenID provider's UserInfo does not say whether %s is verified: %w",
				all.text("email"), err)
		}
	}
	if err := all.checkAddress(p.config); err != nil {
		return token.Caller{}, err
	}
	return who, nil
}

// refusedForGood reports whether UserInfo answered with a status that will not change when the request is repeated.
// go-oidc returns the status only as the start of the error's text.
func refusedForGood(err error) bool {
	return slices.ContainsFunc([]string{"400 ", "401 ", "403 ", "404 ", "405 "}, func(status string) bool {
		return strings.HasPrefix(err.Error(), status)
	})
}

// verify returns the claims of the ID token. The library checks its signature, issuer, audience and expiry.
func (p *Provider) verify(
	ctx context.Context, remote *oidc.Provider, tokens *oauth2.Token, verifier string,
) (all claims, err error) {
	raw, _ := tokens.Extra("id_token").(string)
	id, err := remote.Verifier(&oidc.Config{ClientID: p.config.ClientID}).Verify(ctx, raw)
	if err == nil {
		err = id.Claims(&all)
	}
	switch party := all.text("azp"); {
	case err != nil:
		return nil, err
	case id.Nonce != nonceOf(verifier):
		return nil, errors.New("it belongs to another login")
	case party != "" && party != p.config.ClientID:
		return nil, fmt.Errorf("it was issued to the client %q", party)
	case all.text("sub") == "":
		return nil, errors.New("it has no subject")
	}
	return all, nil
}
