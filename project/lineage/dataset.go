package lineage

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
)

// The kinds of datasets that this package treats specially, besides those of package api.
const (
	FilesDataset   = string(spec.Files)
	AddressDataset = string(spec.Address)
	PatternDataset = "topic_pattern"
)

// Table returns the dataset of a lake table, given its name in SQL, its path below the lake, an absolute path or a URL.
// A name is in lower case and has dots, as in gold.carts, unless the name of one of its folders has a dot.
func Table(name string) api.Dataset {
	switch {
	case strings.HasPrefix(name, "file:///"):
		name = path.Clean(strings.TrimPrefix(publicURL(name), "file://"))
	case strings.Contains(name, "://"):
		name = strings.TrimRight(publicURL(name), "/")
	case path.IsAbs(name):
		name = path.Clean(name)
	case name != "":
		name = strings.ToLower(path.Clean(unquote.Replace(name)))
		if !strings.Contains(name, ".") {
			name = strings.ReplaceAll(name, "/", ".")
		}
		database, table, ok := strings.Cut(name, ".")
		if ok && (database == "default" || database == "main") && !strings.ContainsAny(table, "./") {
			name = table
		}
	}
	return api.Dataset{Kind: api.TableDataset, Name: name}
}

var (
	unquote    = strings.NewReplacer("`", "", `"`, "")
	kindPrefix = regexp.MustCompile(`^([a-z][a-z0-9_.-]*):(?:[^/]|/[^/]|/$)`)
	hostOnly   = regexp.MustCompile(`^(\[[^\]]*\]|[^:]*)(:\d*)?$`)
)

// Parse is the inverse of [api.Dataset.String]. A text without a kind is a table.
func Parse(text string) api.Dataset {
	m := kindPrefix.FindStringSubmatch(text)
	if m == nil {
		return Table(text)
	}
	kind, name, connection := m[1], text[len(m[1])+1:], ""
	if kind != api.TableDataset && kind != FilesDataset && kind != AddressDataset {
		before, _, _ := strings.Cut(name, "://") // the URL of a server may have a user
		if i := strings.LastIndexByte(before, '@'); i >= 0 {
			name, connection = name[:i], name[i+1:]
		}
	}
	return named(kind, name, connection)
}

// Dataset returns the dataset that a connector names. A table of a database has the kind database_table here, and that
// of its connector, such as postgres, in outputs and in OfOperator.
func Dataset(d spec.Dataset) api.Dataset {
	if d.Kind == spec.LakeTable {
		return Table(d.Name)
	}
	return named(strings.ReplaceAll(string(d.Kind), " ", "_"), d.Name, d.Connection)
}

// named returns a dataset without credentials.
func named(kind, name, connection string) api.Dataset {
	if kind == api.TableDataset {
		return Table(name)
	}
	name = publicURL(name)
	scheme, rest, isURL := strings.Cut(name, "://")
	switch {
	case kind == AddressDataset && isURL: // the path of a webhook is its token
		host, _, _ := strings.Cut(rest, "/")
		host, _, _ = strings.Cut(host, "#")
		name = scheme + "://" + host
	case kind == FilesDataset && isURL:
		name = strings.TrimRight(name, "/")
	case kind == FilesDataset:
		name = path.Clean(name)
	}
	if connection == "default" {
		connection = ""
	}
	return api.Dataset{Kind: kind, Name: name, Connection: publicURL(connection)}
}

// publicURL removes the user, the password and the query from a URL, and returns any other text as it is. It does not use
// package url, which refuses the placeholders of connectors and passwords that are not escaped.
func publicURL(text string) string {
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok {
		return text
	}
	authority := rest
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		authority = rest[:i]
	}
	at := strings.LastIndexByte(authority, '@')
	switch isAzure := slices.Contains([]string{"abfs", "abfss", "wasb", "wasbs"}, scheme); {
	case at < 0 && !hostOnly.MatchString(authority): // a password with a slash or a question mark
		at = strings.LastIndexByte(rest, '@')
	case at >= 0 && isAzure && !strings.Contains(authority[:at], ":"): // the container
		at = -1
	}
	rest, _, _ = strings.Cut(rest[at+1:], "?")
	return scheme + "://" + rest
}

// ofConnector returns the datasets of a source or a sink. One that names none, such as the console, is a dataset itself.
func ofConnector(connector, operator string, own []spec.Dataset) []api.Dataset {
	if len(own) == 0 {
		return []api.Dataset{{Kind: connector, Name: operator}}
	}
	all := make([]api.Dataset, len(own))
	for i, d := range own {
		if all[i] = Dataset(d); d.Kind == spec.DatabaseTable {
			all[i].Kind = connector
		}
	}
	return all
}

// OfOperator returns what an operator of a graph reads or writes. A failover sink is a dataset itself, because the graph
// lacks the connectors behind it. OfEndpoints names their datasets.
func OfOperator(op dataflow.Operator, connectors *spec.Registry) []api.Dataset {
	if op.Connector == nil {
		return nil
	}
	return ofConnector(op.Connector.Kind, string(op.Name), connectors.Datasets(op))
}
