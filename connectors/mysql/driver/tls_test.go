package driver

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/testenv"
)

// Each parameter of a connection changes its configuration, or gets a warning. A new one must be added here.
func TestEveryParameterHasAnEffect(t *testing.T) {
	cert, key := batchtest.Certificate(t)
	untested := slices.Clone(parameters)
	for _, tt := range []struct{ beside, parameter, value, warning string }{
		{"", "host", "other.invalid", ""}, {"", "port", "1", ""}, {"", "user", "ann", ""}, {"", "password", "p", ""},
		{"", "database", "other", ""}, {"", "ssl-mode", "REQUIRED", ""}, {"", "ssl-ca", cert, ""},
		{"ssl-mode=VERIFY_IDENTITY", "ssl-ca", cert, ""},
		{"ssl-mode=REQUIRED", "ssl-ca", cert, "ignores ssl-ca"},
		{"ssl-ca=" + cert, "ssl-mode", "DISABLED", "ignores ssl-mode"},
		{"ssl-mode=REQUIRED ssl-key=" + key, "ssl-cert", cert, ""},
		{"ssl-mode=REQUIRED ssl-cert=" + cert, "ssl-key", key, ""},
		{"ssl-key=" + key, "ssl-cert", cert, ""}, {"", "ssl-cert", cert, "ignores ssl-cert, because it cannot be read"},
		{"ssl-mode=DISABLED ssl-key=" + key, "ssl-cert", cert, "ignores ssl-cert, because it does not use TLS"},
		{"ssl-mode=REQUIRED", "ssl-key", key, "ignores ssl-key"},
	} {
		untested = slices.DeleteFunc(untested, func(o spec.Option) bool { return o.Name == tt.parameter })
		describe := func(given string) (effects, warnings string) {
			settings := map[string]string{}
			for pair := range strings.FieldsSeq("host=db.invalid database=shop " + tt.beside + " " + given) {
				name, value, _ := strings.Cut(pair, "=")
				settings["connections.mysql.c."+name] = value
			}
			c, err := connection("c", settings)
			if err != nil {
				return err.Error(), ""
			}
			effects = fmt.Sprint(c.host, c.port, c.login.Reveal(), c.password.Reveal(), c.database)
			if secure := c.tls.config; secure != nil {
				effects += fmt.Sprint(" TLS ", len(secure.Certificates), secure.RootCAs != nil && !secure.InsecureSkipVerify)
			}
			return effects, strings.Join(c.tls.ignored, "\n")
		}
		without, _ := describe("")
		with, warnings := describe(tt.parameter + "=" + tt.value)
		if !strings.Contains(warnings, tt.warning) || tt.warning == "" && (warnings != "" || with == without) {
			t.Errorf("%s beside %q: got %s with the warnings %q, want an effect or %q", tt.parameter, tt.beside, with, warnings, tt.warning)
		}
	}
	if len(untested) > 0 {
		t.Errorf("no effect is declared for %v", untested)
	}
}

// A client certificate alone once had no effect, and still must not break a connection. The test's MariaDB has no TLS,
// and its MySQL does not trust the certificate.
func TestOptionalTLSFallsBack(t *testing.T) {
	testenv.QuickPart(t, "databases")
	cert, key := batchtest.Certificate(t)
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)")
		d.settings["connections.mysql.default.ssl-cert"], d.settings["connections.mysql.default.ssl-key"] = cert, key
		at := d.read(nil, "insert id=1")
		d.do("INSERT INTO a VALUES (2)")
		d.read(at, "insert id=2")
	})
}
