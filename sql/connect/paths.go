package connect

import (
	"cmp"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

var (
	pathScheme = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+]*):(//[^/]*)?(/.*)?$`)
	urlOptions = regexp.MustCompile(`\?\w+=`)
)

// needsPrivate refuses what only the private server of a script may do.
func needsPrivate(what string) error {
	return wire.Errorf(wire.SparkException, "INSUFFICIENT_PERMISSIONS",
		"%s, and this server uses only its lake: run the script with weir run", what)
}

// lakeFolder returns the location of the lake in one spelling, and whether its URL has options.
func (s *session) lakeFolder() (_ string, hasOptions bool) {
	root, _, hasOptions := strings.Cut(cmp.Or(s.server.SQL.Lake, "weir-data/lake"), "?")
	return catalog.Canonical(root), hasOptions
}

// location returns a script's path as an absolute path or a URL that Weir opens. It has no secrets.
func (r *request) location(given string) (string, error) {
	lake, _ := r.lakeFolder()
	at := given
	if at == "" {
		return "", wire.Errorf(wire.IllegalArgumentException, "", "'path' is not specified")
	}
	if strings.HasPrefix(at, "file:") && !pathScheme.MatchString(at) {
		at = strings.TrimPrefix(at, "file:")
	}
	if !r.server.private() && !pathScheme.MatchString(at) && !path.IsAbs(at) {
		at = lake + "/" + at
	}
	at, err := absoluteLocation(at)
	if err == nil && !r.server.private() && !strings.HasPrefix(catalog.Canonical(at), lake+"/") {
		return "", needsPrivate(given + " is outside the lake")
	}
	return at, err
}

// absoluteLocation reads a path as Hadoop does, for which a percent sign stands for itself.
func absoluteLocation(at string) (string, error) {
	m := pathScheme.FindStringSubmatch(at)
	if m == nil {
		return filepath.Abs(at)
	}
	scheme, host, rest := strings.ToLower(m[1]), strings.TrimPrefix(m[2], "//"), path.Clean("/"+m[3])
	switch {
	case scheme == "file" && (host == "" || host == "localhost"):
		return rest, nil
	case urlOptions.MatchString(at), strings.Contains(host, ":") && strings.Contains(host, "@"):
		return "", wire.Unsupported("options or keys in a path", "use the settings spark.hadoop.fs.*")
	case scheme == "file", scheme == "dbfs", host == "" && scheme != "hdfs":
		return "", wire.Unsupported("the path "+at, "name a folder, or the URL of an object store")
	case strings.ContainsAny(rest, "%#?"): // In a URL, they would mean another place.
		return "", wire.Unsupported("%, # or ? in the path "+at, "rename the folder, or read it with * in their place")
	case scheme == "s3a", scheme == "s3n":
		scheme = "s3"
	}
	return scheme + "://" + host + strings.TrimSuffix(rest, "/"), nil
}

// tableAt returns the name by which SQL reaches the Delta table at a script's path.
func (r *request) tableAt(given string) (syntax.Name, error) {
	at, err := r.location(given)
	if err != nil {
		return nil, err
	}
	_, hasOptions := r.lakeFolder()
	name := r.folderName(at)
	switch {
	case r.server.private() && (name == nil || !hasOptions): // Only a name is opened with the lake's options.
		return syntax.NewName("delta", at), nil
	case name == nil:
		return nil, needsPrivate(given + " is not a folder that a table's name can mean")
	}
	r.namedByPath = append(r.namedByPath, sqltext.NameKey(name))
	return name, nil
}

// isTableFolder reports whether a name with the parts of a path in the lake means that very folder.
func isTableFolder(parts []string) bool {
	reserved := []string{catalog.Default, sql.Catalog, "main", "global_temp", "information_schema"}
	if len(parts) > 1 && (column.ContainsFold(reserved, parts[0]) || syntax.IsSessionCatalog(parts[0])) {
		return false
	}
	return !slices.ContainsFunc(parts, func(part string) bool {
		return strings.HasPrefix(part, "_") || strings.Contains(part, ".")
	})
}
