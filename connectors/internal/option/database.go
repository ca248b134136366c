package option

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/secret"
)

// DatabaseURL names a database's server in place of Connection. User and Password go with it.
var DatabaseURL = spec.Option{Name: "url",
	Doc: "The server and the database in place of `connection`: see [Connections](#connections)."}

// Database returns the name of a connector's connection, and settings that define it under connections.KIND.NAME.
// Those are the settings of In, or new ones if the connector has a DatabaseURL. So a URL never gets the login of one
// of the cluster's connections.
func (s Set) Database(kind string) (connection string, settings map[string]string, err error) {
	switch {
	case !s.Has("url") && (s.Has("user") || s.Has("password")):
		return "", nil, errors.New("user and password belong to url: a named connection has its own login")
	case !s.Has("url"):
		return s.Text(spec.ConnectionOption), s.settings, nil
	case s.Has(spec.ConnectionOption):
		return "", nil, errors.New("url and connection exclude each other")
	}
	u, err := url.Parse(s.Text("url"))
	if err != nil || u.Scheme != kind || u.Hostname() == "" || u.User != nil || u.Query().Has("password") {
		return "", nil, fmt.Errorf("url must be %s://HOST:PORT/DATABASE, with the login in user and password", kind)
	}
	prefix := "connections." + kind + "." + u.Host + "."
	settings = map[string]string{}
	for name, values := range u.Query() {
		settings[prefix+name] = values[len(values)-1]
	}
	for name, value := range map[string]string{
		"host": u.Hostname(), "port": u.Port(), "database": strings.TrimPrefix(u.Path, "/"),
		"user": s.Text("user"), "password": s.Text("password"),
	} {
		if value != "" {
			settings[prefix+name] = value
		}
	}
	secret.CopyBinding(settings, prefix+"password", s.settings, secret.OptionName(s.operator, "password"))
	return u.Host, settings, nil
}
