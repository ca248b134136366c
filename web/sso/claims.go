package sso

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/weirstream/weir/cluster/token"
)

// claims are what the provider says about a user.
type claims map[string]any

func (all claims) text(name string) string {
	text, _ := all[name].(string)
	return text
}

const verifiedClaim = "email_verified"

// verified reports whether the provider calls the address verified, and whether it says so at all. Some providers send
// the claim as a string.
func (all claims) verified() (verified, said bool) {
	verified, err := strconv.ParseBool(fmt.Sprint(all[verifiedClaim]))
	return verified, err == nil
}

// addUserInfo adds the claims that the provider keeps out of its ID tokens.
func (all claims) addUserInfo(ctx context.Context, remote *oidc.Provider, tokens *oauth2.Token) error {
	info, err := remote.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil {
		return err
	}
	if info.Subject != all.text("sub") {
		return errors.New("it describes another user than the ID token")
	}
	var more claims
	if err := info.Claims(&more); err != nil {
		return err
	}
	if verified, said := more.verified(); said && !verified {
		all[verifiedClaim] = false
	}
	for name, value := range more {
		if all[name] == nil {
			all[name] = value
		}
	}
	return nil
}

// checkAddress refuses an address that anybody may have entered, because grants and row filters go by it.
func (all claims) checkAddress(c Config) error {
	switch verified, said := all.verified(); {
	case verified, !c.usesEmail(), !said && c.TrustEmail:
		return nil
	case said:
		return fmt.Errorf("the address %s is not verified: verify it at the provider", all.text("email"))
	}
	return fmt.Errorf("the OpenID provider does not say whether %s is verified: an admin can make it send the claim "+
		"%s, or set --oidc-trust-email if users cannot choose their addresses there", all.text("email"), verifiedClaim)
}

func (all claims) user(c Config) (token.Caller, error) {
	name := strings.ToLower(all.text(c.NameClaim))
	if name == "" {
		return token.Caller{}, fmt.Errorf("the OpenID provider sent no claim %q: check --oidc-name-claim and --oidc-scopes",
			c.NameClaim)
	}
	groups, err := all.list(c.GroupsClaim)
	if err != nil {
		return token.Caller{}, err
	}
	id := token.UserID(c.Issuer, all.text("sub"))
	return token.Caller{Name: name, Role: c.roleOf(groups), ID: id, Groups: groups}, nil
}

// list returns the sorted values of a claim that is missing, a string or a list of strings.
func (all claims) list(name string) (texts []string, err error) {
	values, isList := all[name].([]any)
	elsewhere, _ := all["_claim_names"].(map[string]any)
	switch {
	case isList:
	case all[name] != nil:
		values = []any{all[name]}
	case elsewhere[name] != nil:
		return nil, fmt.Errorf("the OpenID provider sent only a reference to the claim %q, as some do for a user with "+
			"many groups: make it send only the groups that are assigned to Weir", name)
	}
	for _, value := range values {
		text, ok := value.(string)
		if !ok {
			return nil, fmt.Errorf("the claim %q is not a list of strings: check --oidc-groups-claim", name)
		}
		texts = append(texts, text)
	}
	slices.Sort(texts)
	return slices.Compact(texts), nil
}
