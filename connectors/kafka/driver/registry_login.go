package driver

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/weirstream/weir/internal/secret"
)

const (
	registryLogin  = "basic.auth.user.info"
	bearerSource   = "bearer.auth.credentials.source"
	issuerEndpoint = "bearer.auth.issuer.endpoint.url"
	inheritBearer  = "SASL_OAUTHBEARER_INHERIT"
)

func splitURLs(list string) []string { return strings.Split(strings.ReplaceAll(list, " ", ""), ",") }

// registryAddresses returns the URLs of the schema registry without their passwords, because errors quote them.
func registryAddresses(props map[string]string) string {
	return secret.WithoutPasswords(props[registryURL])
}

// authorizeRegistry returns the function that adds the current login to a request.
func authorizeRegistry(props map[string]string) (func(*http.Request) error, error) {
	prefix, endpoint := "bearer.auth.", issuerEndpoint
	switch {
	case props[bearerSource]+props[prefix+"token"]+props[endpoint] == "":
		return basicLogin(props), nil
	case props[registryLogin] != "":
		return nil, fmt.Errorf("kafka: the schema registry has two logins: remove %s or bearer.auth.*", registryLogin)
	case props[bearerSource] == inheritBearer:
		prefix, endpoint = "sasl.oauthbearer.", tokenEndpoint
	}
	tokens, err := newBearer(props, prefix, endpoint)
	if err != nil {
		return nil, err
	}
	pool := props["bearer.auth.identity.pool.id"]
	if pool == "" && props[bearerSource] == inheritBearer {
		extensions, err := saslExtensions(props)
		if err != nil {
			return nil, err
		}
		pool = extensions["identityPoolId"]
	}
	return func(req *http.Request) error {
		token, err := tokens.current(req.Context())
		if err != nil {
			return err
		}
		req.Header.Set("Authorization", "Bearer "+token.AccessToken)
		if cluster := props["bearer.auth.logical.cluster"]; cluster != "" {
			req.Header.Set("Target-Sr-Cluster", cluster)
		}
		if pool != "" {
			req.Header.Set("Confluent-Identity-Pool-Id", pool)
		}
		return nil
	}, nil
}

func basicLogin(props map[string]string) func(*http.Request) error {
	urls, login := credential(props, registryURL), credential(props, registryLogin)
	return func(req *http.Request) error {
		if user, password, ok := strings.Cut(login.Reveal(), ":"); ok {
			req.SetBasicAuth(user, password)
			return nil
		}
		// If the secret now names another server, this one keeps the login that it had.
		for _, address := range splitURLs(urls.Reveal() + "," + props[registryURL]) {
			if u, err := url.Parse(address); err == nil && u.Host == req.URL.Host && u.User != nil {
				password, _ := u.User.Password()
				req.SetBasicAuth(u.User.Username(), password)
				break
			}
		}
		return nil
	}
}
