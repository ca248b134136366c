package driver

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	java "github.com/weirstream/weir/internal/properties"
)

const (
	jaasConfig      = "sasl.jaas.config"
	extensionPrefix = "extension_"
)

// jaasOptions has the option of a JAAS configuration that stands for a property.
var jaasOptions = map[string]string{
	"sasl.username": "username", "sasl.password": "password",
	"sasl.oauthbearer.client.id": "clientId", "sasl.oauthbearer.client.secret": "clientSecret",
	"sasl.oauthbearer.scope": "scope",
	"sasl.kerberos.keytab":   "keyTab", "sasl.kerberos.principal": "principal",
}

// acceptedOptions has the JAAS options of each mechanism that takes more than a password.
var acceptedOptions = map[string][]string{
	oauthBearer: {"clientId", "clientSecret", "scope"},
	mskIAM:      {"awsProfileName", "awsRoleArn", "awsRoleSessionName", "awsRoleExternalId", "awsStsRegion", "awsDebugCreds"},
	gssapi: {
		"useKeyTab", "keyTab", "principal", "serviceName", "useTicketCache",
		"storeKey", "doNotPrompt", "refreshKrb5Config", "renewTGT", "renewTicket", "client", "debug", // for a JVM
	},
}

const jaasPair = `([\w.-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s"';]+))`

var (
	jaasOption = regexp.MustCompile(jaasPair)
	jaasEntry  = regexp.MustCompile(`^\s*(?:\w+\.)*(\w+)\s+(?i:required|requisite|sufficient|optional)((?:\s+` +
		jaasPair + `)*)\s*;?\s*$`)
)

// A jaasLogin is the value of jaasConfig.
type jaasLogin struct {
	module      string // without its package, which Flink and Spark shade
	jaasOptions map[string]string
}

func parseJAAS(text string) (jaasLogin, error) {
	if text == "" {
		return jaasLogin{}, nil
	}
	entry := jaasEntry.FindStringSubmatch(text)
	if entry == nil {
		return jaasLogin{}, errors.New(`kafka: sasl.jaas.config is not of the form MODULE required NAME="VALUE" ...; ` +
			`check its quotes`)
	}
	login := jaasLogin{entry[1], map[string]string{}}
	for _, m := range jaasOption.FindAllStringSubmatch(entry[2], -1) {
		login.jaasOptions[m[1]] = java.Unescape(m[2]+m[3]) + m[4]
	}
	return login, nil
}

// check refuses the options that a mechanism would ignore.
func (l jaasLogin) check(mechanism string) error {
	accepted := acceptedOptions[mechanism]
	if accepted == nil {
		accepted = []string{"username", "password", "serviceName", "tokenauth"}
	}
	for _, name := range slices.Sorted(maps.Keys(l.jaasOptions)) {
		if !slices.Contains(accepted, name) && (mechanism != oauthBearer || !strings.HasPrefix(name, extensionPrefix)) {
			return fmt.Errorf("kafka: %s has the option %s, and the sasl.mechanism %s takes only %s",
				jaasConfig, name, mechanism, strings.Join(accepted, ", "))
		}
	}
	return nil
}
