package sso

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/cluster/token"
)

// Config has the --oidc flags of a job manager.
type Config struct {
	Issuer           string
	ClientID         string
	ClientSecretFile string   // read at each login; empty for a public client
	ConsoleURL       string   // the redirect URI
	Scopes           []string // besides openid
	NameClaim        string
	GroupsClaim      string
	TrustEmail       bool     // an address counts as verified unless the provider denies it
	Roles            []string // each is ROLE=GROUP, because the name of a group can have any character
}

// IsSet reports whether any of the flags without a default is given.
func (c Config) IsSet() bool {
	return c.Issuer != "" || c.ClientID != "" || c.ClientSecretFile != "" || c.ConsoleURL != "" || len(c.Roles) > 0
}

func (c Config) validate() error {
	_, err := c.clientSecret()
	errs := []error{err, checkURL("--oidc-issuer", c.Issuer), checkURL("--oidc-console-url", c.ConsoleURL)}
	if c.ClientID == "" {
		errs = append(errs, errors.New("--oidc-client-id is missing: register Weir as a client of the provider"))
	}
	if len(c.Roles) == 0 {
		errs = append(errs, errors.New("--oidc-role is missing, so nobody could log in: add one such as admin=platform"))
	}
	for _, pair := range c.Roles {
		var role token.Role
		if name, group, _ := strings.Cut(pair, "="); role.Set(name) != nil || group == "" {
			errs = append(errs, fmt.Errorf("--oidc-role %q: want ROLE=GROUP, where ROLE is %s", pair, role.Type()))
		}
	}
	return errors.Join(errs...)
}

// checkURL refuses a URL at which others could read or change a login.
func checkURL(what, text string) error {
	if u, err := url.Parse(text); err == nil && u.Host != "" && u.Fragment == "" {
		local := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
		if u.Scheme == "https" || u.Scheme == "http" && local {
			return nil
		}
	}
	return fmt.Errorf("%s is %q: want an https URL without a fragment, or an http URL on loopback", what, text)
}

func (c Config) clientSecret() (string, error) {
	if c.ClientSecretFile == "" {
		return "", nil
	}
	text, err := os.ReadFile(c.ClientSecretFile)
	if err != nil {
		return "", fmt.Errorf("--oidc-client-secret-file: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}

// usesEmail reports whether a user's address decides their name or their role.
func (c Config) usesEmail() bool { return c.NameClaim == "email" || c.GroupsClaim == "email" }

// roleOf returns the highest role of some groups, or token.Anyone.
func (c Config) roleOf(groups []string) (highest token.Role) {
	for _, pair := range c.Roles {
		if role, group, _ := strings.Cut(pair, "="); slices.Contains(groups, group) && token.Role(role).Allows(highest) {
			highest = token.Role(role)
		}
	}
	return highest
}
