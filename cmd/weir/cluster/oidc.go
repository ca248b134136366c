package cluster

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/web/sso"
)

// addOIDC adds the flags of single sign-on.
func addOIDC(f *pflag.FlagSet, c *sso.Config) {
	f.StringVar(&c.Issuer, "oidc-issuer", "", "issuer URL of the OpenID provider for single sign-on")
	f.StringVar(&c.ClientID, "oidc-client-id", "", "client ID of this cluster at the OpenID provider")
	f.StringVar(&c.ClientSecretFile, "oidc-client-secret-file", "", "file with the client secret, if there is one")
	f.StringVar(&c.ConsoleURL, "oidc-console-url", "", "URL of the web console, which is the client's redirect URI")
	f.StringArrayVar(&c.Roles, "oidc-role", nil, "role of a group's members as ROLE=GROUP; may be repeated")
	f.StringSliceVar(&c.Scopes, "oidc-scopes", []string{"email", "profile"}, "scopes to request besides openid")
	f.StringVar(&c.NameClaim, "oidc-name-claim", "email", "claim with the name of a user, who must be unable to edit it")
	f.StringVar(&c.GroupsClaim, "oidc-groups-claim", "groups", "claim with the groups of a user")
	f.BoolVar(&c.TrustEmail, "oidc-trust-email", false,
		"accept addresses without the claim email_verified, because users cannot choose theirs at the provider")
}

// openIDProvider returns nil if single sign-on is off.
func openIDProvider(c sso.Config, keys *cluster.Keys) (*sso.Provider, error) {
	if !c.IsSet() {
		return nil, nil
	}
	if keys.Secret() == "" {
		return nil, errors.New("single sign-on needs --secret-file, without which everybody is an admin: weir ca creates it")
	}
	return sso.New(c)
}
