package driver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"

	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/internal/secret"
)

const tokenEndpoint = "sasl.oauthbearer.token.endpoint.url"

// A bearer supplies the tokens for brokers or a registry: a given one, or those of the client credentials grant.
type bearer struct {
	given    secret.Value
	issuer   *webrequest.Tokens // nil if the token is given
	endpoint string             // the name of the property
	client   *http.Client
	spent    atomic.Pointer[oauth2.Token] // not to be used again
}

// newBearer reads the properties with a prefix. endpoint is the property with the issuer's URL.
func newBearer(props map[string]string, prefix, endpoint string) (*bearer, error) {
	url := props[endpoint]
	switch {
	case (url == "") == (props[prefix+"token"] == ""):
		return nil, fmt.Errorf("kafka: a bearer login needs exactly one of %s and %stoken", endpoint, prefix)
	case strings.HasPrefix(url, "file:"): // a job could send any file of its node to a server of its own
		return nil, fmt.Errorf("kafka: %s cannot be a file: set %stoken to secret:NAME instead", endpoint, prefix)
	}
	conf, err := tlsConfig(props, "https.")
	if err != nil {
		return nil, err
	}
	get := func(name string) secret.Value { return credential(props, prefix+name) }
	issuer := webrequest.NewTokens(url, get("client.id"), get("client.secret"), strings.Fields(get("scope").Reveal()))
	client := httpClient(conf)
	client.Timeout = max(client.Timeout, millis(props["sasl.login.connect.timeout.ms"])+millis(props["sasl.login.read.timeout.ms"]))
	return &bearer{given: get("token"), issuer: issuer, endpoint: endpoint, client: client}, nil
}

func (b *bearer) current(ctx context.Context) (*oauth2.Token, error) {
	if b.issuer == nil {
		return &oauth2.Token{AccessToken: b.given.Reveal()}, nil
	}
	token, err := b.issuer.Current(ctx, b.client, b.spent.Load())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b.endpoint, err)
	}
	if token.Expiry.IsZero() { // the issuer does not say how long it lasts
		b.spent.Store(token)
	}
	return token, nil
}

// saslExtensions returns the extensions of an OAUTHBEARER login, in Java's spelling or in librdkafka's.
func saslExtensions(props map[string]string) (map[string]string, error) {
	login, err := parseJAAS(props[jaasConfig])
	all := map[string]string{}
	for option, value := range login.jaasOptions {
		if name, ok := strings.CutPrefix(option, extensionPrefix); ok {
			all[name] = value
		}
	}
	list := props["sasl.oauthbearer.extensions"]
	if list == "" || secret.IsReference(list) {
		return all, err
	}
	for pair := range strings.SplitSeq(list, ",") {
		name, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if !ok {
			return nil, errors.New("kafka: sasl.oauthbearer.extensions: want NAME=VALUE, separated by commas")
		}
		all[name] = value
	}
	return all, err
}

// An oauthMechanism adds two things to franz-go's: it reports why a token was refused, and does not use that one again.
type oauthMechanism struct {
	tokens     *bearer
	extensions map[string]string
}

func newOAuthMechanism(props map[string]string) (sasl.Mechanism, error) {
	tokens, err := newBearer(props, "sasl.oauthbearer.", tokenEndpoint)
	if err != nil {
		return nil, err
	}
	extensions, err := saslExtensions(props)
	return oauthMechanism{tokens, extensions}, err
}

// Name implements sasl.Mechanism.
func (oauthMechanism) Name() string { return oauthBearer }

// Authenticate implements sasl.Mechanism.
func (m oauthMechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	token, err := m.tokens.current(ctx)
	if err != nil {
		return nil, nil, err
	}
	_, first, err := oauth.Auth{Token: token.AccessToken, Extensions: m.extensions}.AsMechanism().Authenticate(ctx, host)
	return oauthSession{m.tokens, token}, first, err
}

type oauthSession struct {
	tokens *bearer
	token  *oauth2.Token
}

// Challenge implements sasl.Session. By RFC 7628, a server answers only to refuse.
func (s oauthSession) Challenge(answer []byte) (bool, []byte, error) {
	if len(answer) == 0 {
		return true, nil, nil
	}
	s.tokens.spent.Store(s.token)
	return false, nil, fmt.Errorf("the broker refuses the OAuth token with %.200s: check its issuer, audience and expiry", answer)
}
