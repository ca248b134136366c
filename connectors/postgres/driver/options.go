package driver

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream/spi"
)

const who = "postgres source"

// config is a checked declaration.
type config struct {
	changes.Options
	slot, publication string
	resumeSlot        bool // a job without a checkpoint reads the changes that its slot holds already
	server            *pgconn.Config
	settings          map[string]string // from which server was read
}

func read(c dataflow.Connector, settings map[string]string, pipeline dataflow.Pipeline, op dataflow.OperatorID) (*config, error) {
	o, set, err := changes.ReadOptions(who, c, sourceOptions)
	if err != nil {
		return nil, err
	}
	cfg := &config{Options: o, slot: cmp.Or(set.Text("slot"), slotOf(pipeline, op)), publication: set.Text("publication")}
	cfg.resumeSlot = o.FromNow && set.Switch("resume_slot")
	if !slotName.MatchString(cfg.slot) {
		return nil, fmt.Errorf("%s: slot is %q: PostgreSQL takes small letters, digits and _, 63 at most", who, cfg.slot)
	}
	cfg.Connection, cfg.settings, err = set.In(spi.Env{Settings: settings, Operator: op}).Database(target{}.Kind())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	cfg.server, err = connection(cfg.Connection, cfg.settings)
	return cfg, err
}

var (
	slotName  = regexp.MustCompile(`^[a-z0-9_]{1,63}$`)
	noSlotted = regexp.MustCompile(`[^a-z0-9_]+`)
)

// slotOf names the slot of a source.
func slotOf(pipeline dataflow.Pipeline, op dataflow.OperatorID) string {
	full := fmt.Sprintf("weir_%s_%s", pipeline, op)
	name := noSlotted.ReplaceAllString(strings.ToLower(full), "_")
	if name != full || len(name) > 63 {
		name = fmt.Sprintf("%.54s_%08x", name, crc32.ChecksumIEEE([]byte(full)))
	}
	return name
}

// parameters are what a connection can say, by the names that PostgreSQL's own clients have for it.
var parameters = []string{"url", "host", "port", "user", "password", "dbname", "sslmode", "sslrootcert", "sslcert", "sslkey", "sslpassword", "connect_timeout", "target_session_attrs", "application_name"}

// formats are the settings by which values are read.
var formats = map[string]string{"datestyle": "ISO", "timezone": "UTC", "bytea_output": "hex", "client_encoding": "UTF8"}

// current returns a copy of the server's configuration, with the login that its secrets have now.
func (c *config) current() *pgconn.Config {
	to := c.server.Copy()
	now, err := connection(c.Connection, secret.Current(c.settings, "connections.postgres."+c.Connection+"."))
	if err == nil && now.Host == to.Host && now.Port == to.Port {
		to.User, to.Password = now.User, now.Password
	}
	return to
}

// connection reads connections.postgres.NAME.
func connection(name string, settings map[string]string) (*pgconn.Config, error) {
	prefix := "connections.postgres." + name + "."
	var errs []error
	var said []string
	url := ""
	for _, k := range slices.Sorted(maps.Keys(settings)) {
		p, ok := strings.CutPrefix(k, prefix)
		if !ok {
			continue
		}
		if p == "database" {
			p = "dbname"
		}
		switch {
		case p == "url":
			url = settings[k]
		case !slices.Contains(parameters, p):
			errs = append(errs, fmt.Errorf("postgres connection %q: %w", name, option.Unknown("it", p, parameters)))
		default:
			said = append(said, p+"='"+strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(settings[k])+"'")
		}
	}
	if url == "" && !slices.ContainsFunc(said, func(s string) bool { return strings.HasPrefix(s, "host=") }) {
		errs = append(errs, fmt.Errorf("postgres: no server is known for connection %q: set %shost=HOST, and port, user, password and dbname beside it, or %surl", name, prefix, prefix))
	}
	if url != "" && len(said) > 0 {
		errs = append(errs, fmt.Errorf("postgres connection %q has a url and %s: say all in one of them", name, strings.Split(said[0], "=")[0]))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if url == "" {
		url = strings.Join(said, " ")
	}
	url, err := withSSLMode(url)
	var c *pgconn.Config
	if err == nil {
		c, err = pgconn.ParseConfig(url)
	}
	if err != nil {
		return nil, fmt.Errorf("postgres connection %q: %w", name, err)
	}
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "weir"
	}
	maps.DeleteFunc(c.RuntimeParams, func(name, _ string) bool { return formats[strings.ToLower(name)] != "" })
	maps.Copy(c.RuntimeParams, formats)
	return c, nil
}

// urlParameter matches a parameter in both of libpq's forms of a connection string.
var urlParameter = regexp.MustCompile(`(?:^|[?&\s])(\w+)\s*=\s*'?([^&\s']*)`)

// withSSLMode gives a connection string with certificates the sslmode that uses them. libpq's default, prefer, would
// verify no server, and go on without TLS if that fails.
func withSSLMode(url string) (string, error) {
	given := map[string]string{}
	for _, m := range urlParameter.FindAllStringSubmatch(url, -1) {
		given[strings.ToLower(m[1])] = m[2]
	}
	certificate, mode := "sslrootcert", "verify-full"
	if given[certificate] == "" {
		certificate, mode = "sslcert", "require"
	}
	switch {
	case given[certificate] == "":
		return url, nil
	case given["sslmode"] == "allow" || given["sslmode"] == "prefer":
		return "", fmt.Errorf("with the sslmode %s, it may connect without %s: set sslmode to %s, or remove %[2]s",
			given["sslmode"], certificate, mode)
	case given["sslmode"] != "":
		return url, nil
	case strings.HasPrefix(url, "postgres://") || strings.HasPrefix(url, "postgresql://"):
		return url + "&sslmode=" + mode, nil
	}
	return url + " sslmode=" + mode, nil
}

// ignoredParameters returns a warning for each parameter of a connection that has no effect in its configuration c.
func ignoredParameters(name string, settings map[string]string, c *pgconn.Config) (warnings []string) {
	prefix, given := "connections.postgres."+name+".", map[string]string{}
	for _, p := range parameters {
		given[p] = settings[prefix+p]
	}
	for _, m := range urlParameter.FindAllStringSubmatch(given["url"], -1) {
		given[strings.ToLower(m[1])] = m[2]
	}
	ignore := func(why string, names ...string) {
		for _, p := range names {
			if given[p] != "" {
				warnings = append(warnings, fmt.Sprintf("the PostgreSQL connection ignores %s, because %s", p, why))
			}
		}
	}
	secure := c.TLSConfig
	for _, next := range c.Fallbacks { // sslmode allow tries TLS second
		secure = cmp.Or(secure, next.TLSConfig)
	}
	if secure == nil {
		ignore("it does not use TLS: set sslmode", "sslcert", "sslkey", "sslpassword", "sslrootcert")
	}
	if secure != nil && len(secure.Certificates) == 0 {
		ignore("it has no client certificate: set sslcert and sslkey", "sslpassword")
	}
	for _, p := range slices.Sorted(maps.Keys(formats)) {
		if !strings.EqualFold(given[p], formats[p]) {
			ignore("Weir reads values with the setting "+formats[p], p)
		}
	}
	return warnings
}
