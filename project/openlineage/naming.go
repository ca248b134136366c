package openlineage

import (
	"cmp"
	"net"
	"net/url"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
)

// A name identifies a job or a dataset.
type name struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// A namer names datasets by OpenLineage's conventions. Where the settings do not tell the address of a server, the name
// of its connection stands for it.
type namer struct{ cluster, project map[string]string }

// setting returns a value, or "" if that is a secret.
func (n namer) setting(key string) string {
	value := cmp.Or(n.cluster[key], n.project[key])
	if strings.HasPrefix(value, "secret:") || strings.HasPrefix(value, "env:") {
		return ""
	}
	return value
}

func (n namer) of(d api.Dataset) name {
	connection := cmp.Or(d.Connection, "default")
	switch d.Kind {
	case api.TableDataset:
		return n.table(d.Name)
	case api.TopicDataset, lineage.PatternDataset:
		first, _, _ := strings.Cut(n.setting("connections.kafka."+connection+".bootstrap.servers"), ",")
		if _, address, hasProtocol := strings.Cut(first, "://"); hasProtocol {
			first = address
		}
		return name{"kafka://" + cmp.Or(strings.TrimSpace(first), connection), d.Name}
	case "postgres":
		server, database := n.database(d.Kind, connection, "dbname", "5432")
		if !strings.Contains(d.Name, ".") {
			d.Name = "public." + d.Name
		}
		return name{server, strings.TrimPrefix(database+"."+d.Name, ".")}
	case "mysql":
		server, database := n.database(d.Kind, connection, "database", "3306")
		if database != "" && !strings.Contains(d.Name, ".") {
			d.Name = database + "." + d.Name
		}
		return name{server, d.Name}
	case lineage.FilesDataset, lineage.AddressDataset:
		if d.Kind == lineage.FilesDataset || strings.Contains(d.Name, "://") {
			return location(d.Name)
		}
	}
	return name{cmp.Or(d.Connection, d.Kind), d.Name} // OpenLineage has no convention for it
}

func (n namer) table(table string) name {
	lake := n.setting("lake.root")
	switch {
	case strings.HasPrefix(table, "/"), strings.Contains(table, "://"):
		return location(table)
	case lake == "":
		return name{"lake", table}
	case !strings.Contains(table, "/"):
		table = strings.ReplaceAll(table, ".", "/")
	}
	if strings.Contains(lake, "://") {
		lake = lineage.Table(lake).Name // without credentials
	}
	return location(strings.TrimSuffix(lake, "/") + "/" + table)
}

// location names a file, a folder or a Delta table by its path or URL.
func location(at string) name {
	scheme, rest, isURL := strings.Cut(at, "://")
	if !isURL {
		return name{"file", at}
	}
	host, path, _ := strings.Cut(rest, "/")
	switch scheme {
	case "s3", "s3a":
		return name{"s3://" + host, cmp.Or(path, "/")}
	case "gs", "wasbs":
		return name{scheme + "://" + host, cmp.Or(path, "/")}
	case "file":
		return name{"file", "/" + path}
	case "sftp":
		return name{"file://" + host, "/" + path}
	default:
		return name{scheme + "://" + host, "/" + path}
	}
}

// database returns the namespace of a connection and the name of its database, which may not be known.
func (n namer) database(kind, connection, databaseKey, defaultPort string) (server, database string) {
	prefix := "connections." + kind + "." + connection + "."
	host, port, database := n.setting(prefix+"host"), n.setting(prefix+"port"), n.setting(prefix+databaseKey)
	u, err := url.Parse(cmp.Or(n.setting(prefix+"url"), connection)) // a connector may have a URL in place of a name
	if err == nil && u.Host != "" {
		host, port, database = cmp.Or(host, u.Hostname()), cmp.Or(port, u.Port()), cmp.Or(database, strings.TrimPrefix(u.Path, "/"))
	}
	if host == "" {
		return kind + "://" + connection, database
	}
	host, _, _ = strings.Cut(host, ",")
	port, _, _ = strings.Cut(port, ",")
	return kind + "://" + net.JoinHostPort(host, cmp.Or(port, defaultPort)), database
}
