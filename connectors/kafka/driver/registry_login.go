package driver

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
)

const registryLogin = "basic.auth.user.info"

// bindCredentials lets secret.Setting find the secrets behind the properties that gather has merged.
func bindCredentials(props map[string]string, connection string, op dataflow.OperatorID, settings, options map[string]string) {
	for _, name := range []string{"sasl.username", "sasl.password", registryURL, registryLogin} {
		from := connectionPrefix(connection) + name
		if _, own := options[name]; own {
			from = secret.OptionName(string(op), name)
		}
		secret.CopyBinding(props, name, settings, from)
	}
}

// saslMechanism returns a mechanism that reads its credentials for each connection.
func saslMechanism(props map[string]string) sasl.Mechanism {
	user, password := secret.Setting(props, "sasl.username"), secret.Setting(props, "sasl.password")
	scramAuth := func(context.Context) (scram.Auth, error) {
		return scram.Auth{User: user.Reveal(), Pass: password.Reveal()}, nil
	}
	switch props["sasl.mechanism"] {
	case "SCRAM-SHA-256":
		return scram.Sha256(scramAuth)
	case "SCRAM-SHA-512":
		return scram.Sha512(scramAuth)
	}
	return plain.Plain(func(context.Context) (plain.Auth, error) {
		return plain.Auth{User: user.Reveal(), Pass: password.Reveal()}, nil
	})
}

func splitURLs(list string) []string { return strings.Split(strings.ReplaceAll(list, " ", ""), ",") }

// registryAddresses returns the URLs of the schema registry without their passwords, because errors quote them.
func registryAddresses(props map[string]string) string {
	return secret.WithoutPasswords(props[registryURL])
}

// authorizeRegistry returns the function that adds the current login to a request.
func authorizeRegistry(props map[string]string) func(*http.Request) error {
	urls, login := secret.Setting(props, registryURL), secret.Setting(props, registryLogin)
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
