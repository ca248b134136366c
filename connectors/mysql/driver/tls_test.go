package driver

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"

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
		{"ssl-mode=REQUIRED", "ssl-ca", cert, ""},
		{"ssl-ca=" + cert, "ssl-mode", "DISABLED", "ignores ssl-mode"},
		{"ssl-mode=REQUIRED ssl-key=" + key, "ssl-cert", cert, ""},
		{"ssl-mode=REQUIRED ssl-cert=" + cert, "ssl-key", key, ""},
		{"ssl-key=" + key, "ssl-cert", cert, ""},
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
				effects += fmt.Sprint(" TLS ", c.tls.optional, len(secure.Certificates), secure.RootCAs != nil)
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

// The test's MariaDB has no TLS. Its MySQL has, with a certificate of its own, and trusts no client's.
func TestTLSIsPreferredAndNeverGivenUp(t *testing.T) {
	testenv.QuickPart(t, "databases")
	cert, key := batchtest.Certificate(t)
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)")
		at := d.read(nil, "insert id=1")
		d.do("INSERT INTO a VALUES (2)")
		d.read(at, "insert id=2")

		connect := func(parameters ...string) (*session, error) {
			settings := maps.Clone(d.settings)
			for pair := range slices.Chunk(parameters, 2) {
				settings["connections.mysql.default."+pair[0]] = pair[1]
			}
			cfg, err := connection("default", settings)
			if err != nil {
				t.Fatal(err)
			}
			return (&server{cfg: cfg}).connect(t.Context())
		}
		c, err := connect()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		status, err := c.all(t.Context(), "SHOW STATUS LIKE 'Ssl_cipher'")
		if err != nil || (status[0][1] != "") == offersNoTLS(c.Conn) || c.flavor == mysql.MySQLFlavor && status[0][1] == "" {
			t.Errorf("the default connection to %s has %q, %v", c.flavor, status, err)
		}
		for _, parameters := range [][]string{
			{"ssl-cert", cert, "ssl-key", key}, {"ssl-ca", cert}, {"ssl-ca", cert, "ssl-mode", "REQUIRED"},
		} {
			if c, err := connect(parameters...); err == nil {
				c.Close()
				t.Errorf("%s is connected to with %q", c.flavor, parameters)
			}
		}
	})
}
