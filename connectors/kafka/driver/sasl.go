package driver

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The mechanisms without a password.
const (
	oauthBearer = "OAUTHBEARER"
	mskIAM      = "AWS_MSK_IAM"
	gssapi      = "GSSAPI"
)

// The properties that name Java classes.
const (
	loginHandler  = "sasl.login.callback.handler.class"
	clientHandler = "sasl.client.callback.handler.class"
)

// loginModules has the mechanism of each JAAS module. SCRAM has two, so sasl.mechanism must say which.
var loginModules = map[string]string{
	"PlainLoginModule": "PLAIN", "ScramLoginModule": "", "OAuthBearerLoginModule": oauthBearer,
	"IAMLoginModule": mskIAM, "Krb5LoginModule": gssapi,
}

// chooseMechanism returns the mechanism that does what the Java classes in the properties would.
func chooseMechanism(props map[string]string, module string) (string, error) {
	implied, known := loginModules[module]
	name := cmp.Or(props["sasl.mechanism"], implied)
	switch {
	case module != "" && !known:
		return "", errJavaClass(jaasConfig, module)
	case module != "" && name == "":
		return "", fmt.Errorf("kafka: %s needs sasl.mechanism: set it to SCRAM-SHA-256 or SCRAM-SHA-512", module)
	}
	for _, property := range []string{loginHandler, clientHandler} {
		switch class := props[property]; class[strings.LastIndexByte(class, '.')+1:] {
		case "", "OAuthBearerLoginCallbackHandler", "IAMClientCallbackHandler":
		case "IAMOAuthBearerLoginCallbackHandler":
			if name == oauthBearer { // MSK's IAM listener takes both
				name = mskIAM
			}
		default:
			return "", errJavaClass(property, class)
		}
	}
	if name == "" && props["sasl.username"] == "" && props["sasl.kerberos.service.name"]+props["sasl.kerberos.keytab"] != "" {
		return gssapi, nil // the default of other clients
	}
	return def(name, "PLAIN"), nil
}

func errJavaClass(property, class string) error {
	return fmt.Errorf("kafka: %s names the Java class %s, which Weir cannot run: remove it, and set sasl.username or %s",
		property, class, tokenEndpoint)
}

// saslMechanism returns a mechanism that reads its credentials for each connection. It makes no request.
func saslMechanism(props map[string]string) (sasl.Mechanism, error) {
	login, err := parseJAAS(props[jaasConfig])
	if err != nil {
		return nil, err
	}
	name, err := chooseMechanism(props, login.module)
	if err == nil {
		err = login.check(name)
	}
	switch {
	case err != nil:
		return nil, err
	case name == oauthBearer:
		return newOAuthMechanism(props)
	case name == mskIAM:
		return newIAMMechanism(login.jaasOptions), nil
	case name == gssapi:
		return newKerberosMechanism(props, login.jaasOptions), nil
	}
	user, password := credential(props, "sasl.username"), credential(props, "sasl.password")
	if user.Reveal() == "" {
		return nil, fmt.Errorf("kafka: security.protocol is %s but sasl.username is not set", props["security.protocol"])
	}
	scramAuth := func(context.Context) (scram.Auth, error) {
		return scram.Auth{User: user.Reveal(), Pass: password.Reveal(), IsToken: login.jaasOptions["tokenauth"] == "true"}, nil
	}
	switch name {
	case "SCRAM-SHA-256":
		return scram.Sha256(scramAuth), nil
	case "SCRAM-SHA-512":
		return scram.Sha512(scramAuth), nil
	}
	return plain.Plain(func(context.Context) (plain.Auth, error) {
		return plain.Auth{User: user.Reveal(), Pass: password.Reveal()}, nil
	}), nil
}
